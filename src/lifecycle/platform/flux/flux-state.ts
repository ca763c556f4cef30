import { CastleError } from "../../../errors/castle-error.ts";
import {
  annotateReconcile,
  type FluxKustomization,
  fluxListPath,
  fluxObjectPath,
  type FluxGitRepository,
  gitRepositoryList,
  kustomizationList,
  revisionCommit,
} from "../../../gitops/flux-client.ts";
import type { KubernetesApi } from "../../../kubernetes/api.ts";
import { assessCondition, type Verdict } from "../../../kubernetes/conditions.ts";
import { FLUX_NAMESPACE } from "../../../platform/flux-controller.ts";
import { SYNC_NAME } from "../../../platform/flux-sync.ts";

export interface FluxSource {
  /** The fetched revision, BRANCH@sha1:COMMIT. */
  readonly revision: string | undefined;
  /** The time of the fetch, ISO 8601. */
  readonly fetchedAt: string | undefined;
  /** The last request that was handled. */
  readonly handled: string | undefined;
  readonly verdict: Verdict;
  /**
   * It failed because the repository's server or name server did not respond. That may be temporary, unlike a refusal.
   */
  readonly isAway: boolean;
  readonly isSuspended: boolean;
}

export interface FluxComponent {
  /** The last applied revision. */
  readonly revision: string | undefined;
  /** Whether that is the revision that its source fetched last. */
  readonly current: boolean;
  /** Its objects are from an older revision: Flux has not started to apply the latest one. */
  readonly isOutdated: boolean;
  /** It was healthy at an older revision, and nothing keeps Flux from applying the new one. */
  readonly isUpdating: boolean;
  /** The last request that was handled. */
  readonly handled?: string | undefined;
  readonly isSuspended?: boolean | undefined;
  /** The name of its GitRepository. */
  readonly source: string;
  readonly verdict: Verdict;
}

/** Error messages of Go's network packages, which Flux passes on. */
const NETWORK_ERROR = /\blookup\b|dial tcp|timeout|deadline exceeded|connection reset/i;

const SUCCEEDED = "ReconciliationSucceeded";

/** The state that Flux reports. */
export interface FluxState {
  /** The GitRepositories for the cluster's repository, by name; a component's source has the component's name. */
  readonly sources: ReadonlyMap<string, FluxSource>;
  /** The Kustomizations of these sources, by name, including the user's own. */
  readonly components: ReadonlyMap<string, FluxComponent>;
}

/** @throws CastleError kubernetes/unreachable … ; a cluster without Flux has an empty state */
export async function readFluxState(api: KubernetesApi, signal?: AbortSignal): Promise<FluxState> {
  const read = async (kind: "GitRepository" | "Kustomization") => {
    // From the API server's cache, perhaps some milliseconds old, because this is read often while etcd is busy.
    const path = `${fluxListPath(kind, FLUX_NAMESPACE)}?resourceVersion=0`;
    const { status, body } = await api.call({ path, signal });
    return status === 200 ? body : undefined;
  };
  const [repositories, kustomizations] = await Promise.all([read("GitRepository"), read("Kustomization")]);
  const sources = assessSources(gitRepositoryList.safeParse(repositories).data?.items ?? []);
  return {
    sources,
    components: assessComponents(kustomizationList.safeParse(kustomizations).data?.items ?? [], sources),
  };
}

function assessSources(repositories: readonly FluxGitRepository[]): FluxState["sources"] {
  const own = repositories.find(({ metadata }) => metadata.name === SYNC_NAME)?.spec;
  return new Map(
    repositories
      .filter(({ spec: { url, ref } }) => url === own?.url && ref?.branch === own.ref?.branch)
      .map((repository) => {
        const { artifact, lastHandledReconcileAt } = repository.status ?? {};
        const verdict = assessCondition(repository, "Ready");
        const source: FluxSource = {
          revision: artifact?.revision,
          fetchedAt: artifact?.lastUpdateTime,
          handled: lastHandledReconcileAt,
          verdict,
          isAway: verdict.kind === "false" && NETWORK_ERROR.test(verdict.words),
          isSuspended: repository.spec.suspend === true,
        };
        return [repository.metadata.name, source] as const;
      }),
  );
}

function assessComponents(
  kustomizations: readonly FluxKustomization[],
  sources: FluxState["sources"],
): FluxState["components"] {
  return new Map(
    kustomizations.flatMap((kustomization) => {
      const { kind, name, namespace = FLUX_NAMESPACE } = kustomization.spec.sourceRef;
      const isOwn = kind === "GitRepository" && namespace === FLUX_NAMESPACE;
      const source = isOwn ? sources.get(name) : undefined;
      // Other sources never have the cluster's revision.
      if (source === undefined) return [];
      const {
        lastAppliedRevision: revision,
        lastAttemptedRevision: attempted,
        lastHandledReconcileAt: handled,
      } = kustomization.status ?? {};
      const verdict = assessCondition(kustomization, "Ready");
      // During a retry the Ready condition is Unknown, and only the history shows the failure.
      const lastResult = kustomization.status?.history?.[0]?.lastReconciledStatus ?? SUCCEEDED;
      const isBlocked =
        verdict.kind === "false" || lastResult !== SUCCEEDED || kustomization.spec.suspend === true;
      const component: FluxComponent = {
        revision,
        current: revision !== undefined && revision === source.revision,
        isOutdated: attempted !== undefined && source.revision !== undefined && attempted !== source.revision,
        isUpdating: revision !== undefined && revision !== source.revision && !isBlocked,
        handled,
        isSuspended: kustomization.spec.suspend,
        source: name,
        verdict,
      };
      return [[kustomization.metadata.name, component] as const];
    }),
  );
}

/** Whether Flux has applied the latest revision of all these components and reports them healthy. */
export function allReady({ components }: Pick<FluxState, "components">, names: readonly string[]): boolean {
  return names.every((name) => components.get(name)?.current === true);
}

export interface BranchTip {
  readonly commit: string | undefined;
  /** This run pushed the commit. */
  readonly pushed: boolean;
  /** The status of the sources comes from a backup. */
  readonly isRestored?: boolean;
}

/** Those of these sources that have to fetch now for Flux to have the branch's tip. */
export function findDueSources(
  { sources }: Pick<FluxState, "sources">,
  names: readonly string[],
  tip: BranchTip,
): readonly string[] {
  const active = names.filter((name) => sources.get(name)?.isSuspended === false);
  // A failed fetch may succeed now, and Flux waits longer after each failure.
  if (tip.pushed || names.some((name) => sources.get(name)?.verdict.kind === "false")) return names;
  return active.filter(
    (name) => tip.isRestored === true || revisionCommit(sources.get(name)?.revision) !== tip.commit,
  );
}

/** Asks Flux to fetch these sources now. @returns the request, for `isHandled` */
export async function requestFetch(
  api: KubernetesApi,
  sources: readonly string[],
  now: Date,
  signal?: AbortSignal,
): Promise<string> {
  const at = now.toISOString();
  await Promise.all(sources.map((name) => request(api, "GitRepository", { name, at, signal })));
  return at;
}

/** An object stores only one request. A later one, from another client, replaces ours and has the same effect. */
export function isHandled(handled: string | undefined, request: string): boolean {
  return handled === request || Date.parse(handled ?? "") >= Date.parse(request);
}

/** Asks Flux to reconcile a component now instead of at its next interval. */
export async function requestReconcile(
  api: KubernetesApi,
  name: string,
  now: Date,
  signal?: AbortSignal,
): Promise<void> {
  await request(api, "Kustomization", { name, at: now.toISOString(), signal });
}

async function request(
  api: KubernetesApi,
  kind: "GitRepository" | "Kustomization",
  {
    name,
    at,
    signal,
  }: { readonly name: string; readonly at: string; readonly signal: AbortSignal | undefined },
): Promise<void> {
  const path = fluxObjectPath(kind, { namespace: FLUX_NAMESPACE, name });
  const { status } = await annotateReconcile(api, path, at, signal);
  if (status < 300) return;
  throw new CastleError("platform/not-installed", {
    message: `The cluster has no ${path.split("/").slice(-2).join(" ")} in ${FLUX_NAMESPACE} (status ${status})`,
    hint: "castle up",
  });
}
