import { CastleError } from "../../../support/errors/castle-error.ts";
import {
  FLUX_KINDS,
  GitRepositories,
  type GitRepository,
  type Kustomization,
  Kustomizations,
  revisionCommit,
} from "../../../clients/flux/model.ts";
import { assessAttempt, assessFluxObject, hasLastRunSucceeded } from "../../../clients/flux/readiness.ts";
import { requestReconcile } from "../../../clients/flux/request.ts";
import type { Verdict } from "../../../clients/kubernetes/conditions.ts";
import { type Api, tryList } from "../../../clients/kubernetes/model/read.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { KEPT_SYNC_NAME, SYNC_NAME } from "../../../manifests/platform/flux-sync.ts";

export interface FluxSource {
  /** The fetched revision, BRANCH@sha1:COMMIT. */
  readonly revision: string | undefined;
  /** The time of the fetch, ISO 8601. */
  readonly fetchedAt: string | undefined;
  /** The last request that was handled. */
  readonly handled: string | undefined;
  readonly verdict: Verdict;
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
  /** Its last finished attempt failed. `verdict` does not show that while Flux retries. */
  readonly hasFailed?: boolean;
  /** The last request that was handled. */
  readonly handled?: string | undefined;
  readonly isSuspended?: boolean | undefined;
  /** The name of its GitRepository. */
  readonly source: string;
  /** The result of the current attempt. */
  readonly verdict: Verdict;
  /** Its readiness as the commands report it. */
  readonly health: Verdict;
}

/** The state that Flux reports. */
export interface FluxState {
  /** The GitRepositories for the cluster's repository, by name; a component's source has the component's name. */
  readonly sources: ReadonlyMap<string, FluxSource>;
  /** The Kustomizations of these sources, by name, including the user's own. */
  readonly components: ReadonlyMap<string, FluxComponent>;
}

/** @throws CastleError kubernetes/unreachable … ; a cluster without Flux has an empty state */
export async function readFluxState(api: Api, signal?: AbortSignal): Promise<FluxState> {
  // From the API server's cache, perhaps some milliseconds old, because this is read often while etcd is busy.
  const cache: Api = { call: (call) => api.call({ ...call, path: `${call.path}?resourceVersion=0` }) };
  const query = { namespace: FLUX_NAMESPACE, signal };
  const [repositories = [], kustomizations = []] = await Promise.all([
    tryList(cache, GitRepositories, query),
    tryList(cache, Kustomizations, query),
  ]);
  const sources = assessSources(repositories);
  return { sources, components: assessComponents(kustomizations, sources) };
}

function assessSources(repositories: readonly GitRepository[]): FluxState["sources"] {
  const named = (name: string) => repositories.find(({ metadata }) => metadata.name === name);
  const own = (named(KEPT_SYNC_NAME) ?? named(SYNC_NAME))?.spec;
  return new Map(
    repositories
      .filter(({ spec: { url, ref } }) => url === own?.url && ref?.branch === own.ref?.branch)
      .map((repository) => [repository.metadata.name, assessSource(repository)]),
  );
}

function assessSource(repository: GitRepository): FluxSource {
  const { artifact, lastHandledReconcileAt } = repository.status;
  return {
    revision: artifact?.revision,
    fetchedAt: artifact?.lastUpdateTime,
    handled: lastHandledReconcileAt,
    verdict: assessAttempt(repository),
    isSuspended: repository.spec.suspend,
  };
}

function assessComponents(
  kustomizations: readonly Kustomization[],
  sources: FluxState["sources"],
): FluxState["components"] {
  return new Map(
    kustomizations.flatMap((kustomization) => {
      const { kind, name = "", namespace = FLUX_NAMESPACE } = kustomization.spec.sourceRef ?? {};
      const isOwn = kind === "GitRepository" && namespace === FLUX_NAMESPACE;
      const source = isOwn ? sources.get(name) : undefined;
      // Other sources never have the cluster's revision.
      if (source === undefined) return [];
      const {
        lastAppliedRevision: revision,
        lastAttemptedRevision: attempted,
        lastHandledReconcileAt: handled,
      } = kustomization.status;
      const verdict = assessAttempt(kustomization);
      const hasFailed = verdict.kind === "false" || hasLastRunSucceeded(kustomization) === false;
      const isBlocked = hasFailed || kustomization.spec.suspend;
      const component: FluxComponent = {
        revision,
        current: revision !== undefined && revision === source.revision,
        isOutdated: attempted !== undefined && source.revision !== undefined && attempted !== source.revision,
        isUpdating: revision !== undefined && revision !== source.revision && !isBlocked,
        hasFailed,
        handled,
        isSuspended: kustomization.spec.suspend,
        source: name,
        verdict,
        health: assessFluxObject(kustomization),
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

/** Asks Flux to fetch these sources or apply these components now. @returns the request, for `isHandled` */
export async function reconcileNow(
  api: Api,
  kind: "GitRepository" | "Kustomization",
  names: readonly string[],
  signal: AbortSignal,
): Promise<string> {
  const request = new Date().toISOString();
  const send = async (name: string) => {
    const metadata = { namespace: FLUX_NAMESPACE, name };
    const { status } = await requestReconcile(api, { kind, metadata }, request, signal);
    if (status < 300) return;
    throw new CastleError("platform/not-installed", {
      message: `The cluster has no ${FLUX_KINDS[kind].plural} ${name} in ${FLUX_NAMESPACE} (status ${status})`,
      hint: "castle up",
    });
  };
  await Promise.all(names.map(send));
  return request;
}
