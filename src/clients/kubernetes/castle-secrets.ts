import { mapValues } from "es-toolkit";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { KubernetesApi } from "./api.ts";
import { Secrets } from "./model/core.ts";
import { listPath } from "./model/kind.ts";
import { listOf, objectShape } from "./model/meta.ts";
import type { KubernetesObject } from "./object.ts";
import { METADATA_ONLY } from "./read-resource.ts";

export interface ClusterSecret {
  readonly namespace: string;
  readonly name: string;
  /** ISO 8601. */
  readonly created: string;
}

/** Set on every Secret that castle applies directly because it must not be stored in Git. */
export const OWN_LABELS = {
  "app.kubernetes.io/managed-by": "castle",
  "app.kubernetes.io/part-of": "castle",
} as const;

/**
 * Builds a Secret that is labeled as managed by castle.
 * @param data plain text values
 */
export function ownSecret(
  place: { readonly namespace: string; readonly name: string },
  data: Readonly<Record<string, string>>,
  type = "Opaque",
): KubernetesObject {
  const secret = {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { ...place, labels: OWN_LABELS },
    type,
    data: mapValues(data, (text) => Buffer.from(text).toString("base64")),
  };
  return secret;
}

const SELECTOR = `app.kubernetes.io/managed-by=${OWN_LABELS["app.kubernetes.io/managed-by"]}`;

/** The Secrets that castle itself put into the cluster, sorted. @throws CastleError kubernetes/… */
export async function listCastleSecrets(
  api: KubernetesApi,
  signal?: AbortSignal,
): Promise<readonly ClusterSecret[]> {
  const { status, body } = await api.call({
    path: listPath(Secrets, { labelSelector: SELECTOR }),
    accept: METADATA_ONLY,
    signal,
  });
  if (status !== 200) {
    throw new CastleError("kubernetes/rejected", {
      message: `The Kubernetes API failed to list Secrets: status ${status}`,
    });
  }
  return z
    .object({ items: listOf(objectShape) })
    .parse(body)
    .items.map(({ metadata: { namespace, name, creationTimestamp: created = "" } }) => ({
      namespace,
      name,
      created,
    }))
    .sort((one, other) => `${one.namespace}/${one.name}`.localeCompare(`${other.namespace}/${other.name}`));
}
