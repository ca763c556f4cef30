import { z } from "zod";
import type { ApiResponse, KubernetesApi } from "../kubernetes/api.ts";
import { assessCondition, type Condition, conditionShape } from "../kubernetes/conditions.ts";

const common = {
  metadata: z.object({ name: z.string(), namespace: z.string(), generation: z.number().optional() }),
};
const status = {
  lastHandledReconcileAt: z.string().optional(),
  observedGeneration: z.number().optional(),
  conditions: z.array(conditionShape).optional(),
};
export const gitRepositoryShape = z.object({
  ...common,
  spec: z.object({
    url: z.string(),
    ref: z.looseObject({ branch: z.string().optional() }).optional(),
    suspend: z.boolean().optional(),
  }),
  status: z
    .object({
      ...status,
      artifact: z.object({ revision: z.string(), lastUpdateTime: z.string().optional() }).optional(),
    })
    .optional(),
});
export const kustomizationShape = z.object({
  ...common,
  spec: z.object({
    path: z.string().optional(),
    suspend: z.boolean().optional(),
    sourceRef: z.object({ kind: z.string(), name: z.string(), namespace: z.string().optional() }),
  }),
  status: z
    .object({
      ...status,
      lastAppliedRevision: z.string().optional(),
      lastAttemptedRevision: z.string().optional(),
      /** Finished reconciliations, newest first. */
      history: z.array(z.object({ lastReconciledStatus: z.string().optional() })).optional(),
    })
    .optional(),
});
export const gitRepositoryList = z.object({ items: z.array(gitRepositoryShape) });
export const kustomizationList = z.object({ items: z.array(kustomizationShape) });
export type FluxGitRepository = z.infer<typeof gitRepositoryShape>;
export type FluxKustomization = z.infer<typeof kustomizationShape>;
export type FluxObject = FluxGitRepository | FluxKustomization;

const SOURCES = "/apis/source.toolkit.fluxcd.io/v1";
const API_PATHS = {
  GitRepository: [SOURCES, "gitrepositories"],
  HelmChart: [SOURCES, "helmcharts"],
  HelmRepository: [SOURCES, "helmrepositories"],
  OCIRepository: [SOURCES, "ocirepositories"],
  Kustomization: ["/apis/kustomize.toolkit.fluxcd.io/v1", "kustomizations"],
  HelmRelease: ["/apis/helm.toolkit.fluxcd.io/v2", "helmreleases"],
} as const;
export type FluxKind = keyof typeof API_PATHS;

/** The path of all objects of a kind. @param namespace undefined: of all namespaces */
export function fluxListPath(kind: FluxKind, namespace?: string): string {
  const [group, plural] = API_PATHS[kind];
  return namespace === undefined ? `${group}/${plural}` : `${group}/namespaces/${namespace}/${plural}`;
}

export function fluxObjectPath(
  kind: FluxKind,
  { namespace, name }: { readonly namespace: string; readonly name: string },
): string {
  return `${fluxListPath(kind, namespace)}/${name}`;
}

/** Requests that Flux reconciles an object now instead of at its next interval. The caller checks the status. */
export function annotateReconcile(
  api: KubernetesApi,
  path: string,
  requestedAt: string,
  signal: AbortSignal | undefined,
): Promise<ApiResponse> {
  return api.call({
    method: "PATCH",
    // Flux removes the fields of every manager whose name starts with "castle".
    path: `${path}?fieldManager=requested-by-castle`,
    body: { metadata: { annotations: { "reconcile.fluxcd.io/requestedAt": requestedAt } } },
    contentType: "application/merge-patch+json",
    signal,
  });
}

export function readyCondition({ status }: Pick<FluxObject, "status">): Condition | undefined {
  return status?.conditions?.find(({ type }) => type === "Ready");
}

/** The failed object that this one waits for, directly or through others. Flux only reports "dependency is not ready". */
export function findFailedDependency<T extends Pick<FluxObject, "metadata" | "status">>(
  object: T,
  all: readonly T[],
): T | undefined {
  const chain = new Set([object]);
  for (const one of chain) {
    if (one !== object && assessCondition(one, "Ready").kind === "false") return one;
    const { reason, message = "" } = readyCondition(one) ?? {};
    if (reason !== "DependencyNotReady") continue;
    const next = all.find(({ metadata }) => message.includes(`'${metadata.namespace}/${metadata.name}'`));
    if (next !== undefined) chain.add(next);
  }
  return undefined;
}

/** Whether Flux' message says that the manifests are wrong, so that a retry cannot help. */
export function isInvalidManifest(message: string): boolean {
  return /\bBuildFailed: (?!.*(?:timeout|dial tcp))|dry-run failed \(Invalid\)|failed to create typed patch/.test(
    message,
  );
}

/** A retry helps only if something else installs the kind's definition. */
export function isUnknownKind(message: string): boolean {
  return message.includes("no matches for kind");
}

/** What to do about Flux' message, if it shows the cause. */
export function adviseOnFailure(message: string): string | undefined {
  const webhook = /failed calling webhook "([^"]+)"/.exec(message)?.[1];
  if (webhook !== undefined)
    return `the admission webhook ${webhook} does not respond: repair the application that serves it, or delete its webhook configuration; castle health shows both`;
  if (isInvalidManifest(message) || isUnknownKind(message))
    return "correct or remove the manifest in the GitOps repository, push, and run the command again";
  return undefined;
}

/** The commit of `main@sha1:COMMIT`, or of the older form `main/COMMIT`. */
export function revisionCommit(revision: string | undefined): string | undefined {
  return /([0-9a-f]{40})$/.exec(revision ?? "")?.[1];
}

/** Measures how long Flux has reported a failure. It retries every few seconds, so a short failure does not count. */
export class FailureTimer {
  #since: number | undefined;

  /** Counts from the first call after a reset. @param gracePeriod milliseconds */
  hasLasted(gracePeriod: number): boolean {
    this.#since ??= performance.now();
    return performance.now() - this.#since >= gracePeriod;
  }

  reset(): void {
    this.#since = undefined;
  }
}
