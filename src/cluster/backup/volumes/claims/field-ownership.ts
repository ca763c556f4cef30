import { z } from "zod";
import { isFailure } from "../../../../support/errors/failure.ts";
import { Namespaces } from "../../../../clients/kubernetes/model/core.ts";
import { type ObjectKey, objectPath, type ResourceKind } from "../../../../clients/kubernetes/model/kind.ts";
import { listOf, optionalText, text } from "../../../../clients/kubernetes/model/meta.ts";
import { type Api, find, list } from "../../../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims, PersistentVolumes } from "../../../../clients/kubernetes/model/storage.ts";
import { assertAccepted, MANAGER_QUERY, VOLUME_MANAGER } from "../../../../clients/kubernetes/model/write.ts";
import { getAt } from "../../../../spec/config-tree.ts";
import { STORAGE_CLASS, STORAGE_NAMESPACE } from "../../../../manifests/platform/storage/layout.ts";
import type { VolumeAccess } from "../stop-workloads.ts";
import {
  CHECKED_ANNOTATION,
  DROPPED_SOURCE_ANNOTATION,
  NEW_VOLUME_ANNOTATION,
} from "../../../../formats/kubernetes-keys.ts";

const ownedShape = z.object({
  metadata: z.object({
    name: text,
    namespace: optionalText,
    managedFields: listOf(z.object({ manager: text, fieldsV1: z.unknown() })),
  }),
  spec: z.object({ storageClassName: text, local: z.unknown().optional() }).prefault({}),
});
type Owned = z.infer<typeof ownedShape>;

/**
 * The fields that castle still manages afterward. There must be some: the API server gives the fields of an object
 * without a manager to "before-first-apply", which conflicts with Helm too.
 */
const OWN_FIELDS = {
  "f:metadata": {
    "f:annotations": {
      [`f:${CHECKED_ANNOTATION}`]: {},
      [`f:${DROPPED_SOURCE_ANNOTATION}`]: {},
      [`f:${NEW_VOLUME_ANNOTATION}`]: {},
    },
  },
};
/** Each fails only if another client has reordered the managers since they were read. */
const MAX_ATTEMPTS = 5;

/** The entry from castle's creation of the object. Every namespace has labels, and every claim and volume has access modes. */
function findCreation({ metadata: { managedFields } }: Owned): number {
  return managedFields.findIndex(
    ({ manager, fieldsV1 }) =>
      manager === VOLUME_MANAGER &&
      (getAt(fieldsV1, "f:spec.f:accessModes") ?? getAt(fieldsV1, "f:metadata.f:labels")) !== undefined,
  );
}

/**
 * Gives up the fields of an object that castle has created for an application, and changes no value. Otherwise, a
 * server-side apply that changes one, such as the label helm.sh/chart, is a conflict.
 */
export async function releaseFields(
  api: Api,
  kind: ResourceKind,
  key: ObjectKey,
  signal: AbortSignal,
): Promise<void> {
  const path = objectPath(kind, key) + MANAGER_QUERY;
  for (let attempt = 1; ; attempt += 1) {
    const object = await find(api, { ...kind, shape: ownedShape }, { ...key, signal });
    const index = object === undefined ? -1 : findCreation(object);
    if (index === -1) return;
    const entry = `/metadata/managedFields/${index}`;
    const body = [
      { op: "test", path: `${entry}/manager`, value: VOLUME_MANAGER },
      { op: "replace", path: `${entry}/fieldsV1`, value: OWN_FIELDS },
    ];
    const contentType = "application/json-patch+json";
    const response = await api.call({ method: "PATCH", contentType, path, body, signal });
    if (![404, 422].includes(response.status) || attempt === MAX_ATTEMPTS)
      return assertAccepted(path, response);
  }
}

/** The applications' objects whose fields are still castle's, because an interrupted run or 0.5.0 has created them. */
async function* listOwned(api: Api, signal: AbortSignal): AsyncGenerator<readonly [ResourceKind, ObjectKey]> {
  for (const kind of [Namespaces, PersistentVolumes, PersistentVolumeClaims]) {
    for (const object of await list(api, { ...kind, shape: ownedShape }, { signal })) {
      const { metadata, spec } = object;
      const isCastles =
        kind === Namespaces
          ? metadata.name === STORAGE_NAMESPACE
          : spec.storageClassName === STORAGE_CLASS && spec.local !== undefined;
      if (!isCastles && findCreation(object) !== -1) yield [kind, metadata];
    }
  }
}

export async function ownsFields(api: Api, signal: AbortSignal): Promise<boolean> {
  return (await listOwned(api, signal).next()).done !== true;
}

/** `releaseFields` for all such objects. A failure is only a warning. */
export async function releaseAllFields({ api, report, signal }: VolumeAccess): Promise<void> {
  try {
    for await (const [kind, key] of listOwned(api, signal)) await releaseFields(api, kind, key, signal);
  } catch (error) {
    if (!isFailure(error)) throw error;
    report({
      type: "warning",
      message: `castle may still own fields of the claims that it has created, so helm upgrade may report a conflict. ${error.message}`,
      hint: "run castle up again once that is fixed",
    });
  }
}
