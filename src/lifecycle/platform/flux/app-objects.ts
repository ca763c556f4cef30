import { posix } from "node:path";
import { z } from "zod";
import { listItems, metadataShape } from "../../../apps/cluster-objects.ts";
import { type FluxKind, fluxListPath } from "../../../gitops/flux-client.ts";
import type { KubernetesApi } from "../../../kubernetes/api.ts";
import { conditionShape } from "../../../kubernetes/conditions.ts";
import { APPS } from "../../../platform/app-names.ts";
import { FLUX_NAMESPACE } from "../../../platform/flux-controller.ts";

const text = z.string().optional();
const reference = z.object({ kind: z.string(), name: z.string(), namespace: text });
const objectShape = z.object({
  metadata: metadataShape,
  spec: z.object({
    suspend: z.boolean().default(false),
    /** A Kustomization's path with a trailing slash; empty for the whole repository. */
    path: z
      .string()
      .default("")
      .transform((path) => posix.join("/", path, "/").slice(1)),
    /** Of a HelmRepository. */
    type: text,
    sourceRef: reference.optional(),
    chartRef: reference.optional(),
    valuesFrom: z.array(z.unknown()).default([]),
  }),
  status: z
    .object({
      conditions: z.array(conditionShape).default([]),
      observedGeneration: z.number().optional(),
      lastHandledReconcileAt: text,
      lastAppliedRevision: text,
      lastAttemptedRevision: text,
      lastAttemptedRevisionDigest: text,
      /** NAMESPACE/NAME */
      helmChart: text,
      artifact: z.object({ revision: z.string() }).optional(),
      history: z.array(z.object({ lastReconciledStatus: text })).default([]),
    })
    .prefault({}),
});

/** A Kustomization, a HelmRelease, or one of their sources. */
export type AppObject = z.infer<typeof objectShape> & { readonly kind: FluxKind };

const SOURCE_KINDS = ["GitRepository", "HelmRepository", "OCIRepository", "HelmChart"] as const;

/** Reads in the order of cause and effect, so that no object is older than the Kustomization that applied it. */
export async function readAppObjects(api: KubernetesApi, signal: AbortSignal): Promise<readonly AppObject[]> {
  const objects: AppObject[] = [];
  for (const kinds of [["Kustomization"], ["HelmRelease"], SOURCE_KINDS] as const) {
    const lists = kinds.map(async (kind) =>
      (await listItems(api, fluxListPath(kind), objectShape, signal)).map((one) =>
        Object.assign({ kind }, one),
      ),
    );
    objects.push(...(await Promise.all(lists)).flat());
  }
  return objects;
}

/** @param from the object with the reference, whose namespace is the default */
export function findReferenced(
  objects: readonly AppObject[],
  from: AppObject,
  wanted: z.infer<typeof reference> | undefined,
): AppObject | undefined {
  const namespace = wanted?.namespace ?? from.metadata.namespace;
  return objects.find(
    ({ kind, metadata }) =>
      kind === wanted?.kind && metadata.name === wanted.name && metadata.namespace === namespace,
  );
}

/** The HelmRelease that creates a Kustomization for each folder in PATH/apps. */
export function isFolderRelease({ kind, metadata }: AppObject): boolean {
  return kind === "HelmRelease" && metadata.name === APPS && metadata.namespace === FLUX_NAMESPACE;
}

export function formatObject({ kind, metadata }: AppObject): string {
  return `${kind} ${metadata.namespace}/${metadata.name}`;
}
