import type { Repository } from "../../../gitops/repository.ts";
import type { KubernetesApi } from "../../../kubernetes/api.ts";
import { runStep } from "../../../journal/step.ts";
import { SYNC_NAME } from "../../../platform/flux-sync.ts";
import { CastleError } from "../../../errors/castle-error.ts";
import { revisionCommit } from "../../../gitops/flux-client.ts";
import { isAffected } from "../../../platform/affected-components.ts";
import { componentNames } from "../../../platform/components.ts";
import type { Castle } from "../../../spec/castle.ts";
import type { CastleRun } from "../../castle-run.ts";
import { requestFetch, requestReconcile, type FluxComponent, type FluxState } from "./flux-state.ts";
import { reconcileDependents, waitForKustomizations, waitForSources, FluxWatcher } from "./flux-wait.ts";

export interface Reconciled {
  /** The revision that these components run now, BRANCH@sha1:COMMIT. */
  readonly revision: string;
  /** The components that the pushed change affects. */
  readonly components: readonly string[];
  /**
   * The components that it does not affect: they are healthy at an earlier revision, and apply this one at Flux' next
   * interval.
   */
  readonly unaffected: readonly string[];
  /** The components that Flux has applied on request, which reverts manual changes of their objects. */
  readonly applied: readonly string[];
  /** The unaffected components that Flux does not apply, because they are suspended. */
  readonly suspended: readonly string[];
}

/** Milliseconds between two queries. They are short because the user waits, and it takes only a second or two. */
const POLL_INTERVAL_MS = 100;

/**
 * Makes Flux fetch a pushed change at once, for the components that it affects, and apply the others again to revert
 * drift. Waits until the affected ones are healthy, or all of them if nothing was pushed. If the repository cannot be
 * read from here, all components count as affected.
 */
export async function reconcile(
  run: Pick<CastleRun, "castle" | "signal" | "timeout" | "report">,
  api: KubernetesApi,
  repository: Promise<Repository>,
): Promise<Reconciled> {
  const { castle, signal, report } = run;
  const done = new AbortController();
  try {
    const watcher = new FluxWatcher(api, signal, { interval: POLL_INTERVAL_MS });
    const changes = { id: "changes", title: "What was pushed" };
    const { affected, unaffected } = await runStep(report, changes, async () => {
      const pending = await findPendingChanges(castle, repository, watcher.latest());
      return { ...pending, detail: describeChanges(pending) };
    });
    const source = { id: "source", title: "Repository fetched by Flux" };
    const { detail: revision } = await runStep(report, source, async () => {
      const { components } = await watcher.latest();
      const needed = affected.map((name) => components.get(name)?.source ?? name);
      // Even without changes, this verifies that Flux can fetch the repository.
      const sources = needed.length === 0 ? [SYNC_NAME] : [...new Set(needed)];
      const request = await requestFetch(api, sources, new Date(), signal);
      return { detail: await waitForSources(run, watcher, sources, request) };
    });
    const { components } = await watcher.latest();
    const suspended = unaffected.filter((name) => components.get(name)?.isSuspended === true);
    const others = unaffected.filter((name) => !suspended.includes(name));
    const applied = affected.length === 0 ? others : affected;
    const now = new Date();
    await Promise.all(applied.map((name) => requestReconcile(api, name, now, signal)));
    const dependents = reconcileDependents(watcher, AbortSignal.any([signal, done.signal]));
    await waitForKustomizations(run, watcher, applied, now.toISOString());
    done.abort();
    await dependents;
    // A push does not wait for these. Definitions are left out, because they take an API server seconds.
    const rest = others.filter((name) => !applied.includes(name) && !name.endsWith("-crds"));
    await Promise.all(rest.map((name) => requestReconcile(api, name, new Date(), signal)));
    return { revision, components: affected, unaffected, applied, suspended };
  } finally {
    done.abort();
  }
}

function describeChanges({ affected, unaffected }: PendingChanges): string {
  if (unaffected.length === 0) return "all components take it";
  return affected.length === 0 ? "nothing new" : `${affected.join(", ")} take it`;
}

/** The changes in the castle's repository that the cluster may not run yet. */
export interface PendingChanges {
  /** The Kustomizations with changes to apply, sorted. */
  readonly affected: readonly string[];
  readonly unaffected: readonly string[];
}

/**
 * Compares the last applied revision of each Kustomization with the branch's tip. If that is impossible, all count as
 * affected.
 * @throws CastleError kubernetes/…, command/interrupted
 */
export async function findPendingChanges(
  castle: Castle,
  repository: Promise<Repository>,
  state: Promise<FluxState>,
): Promise<PendingChanges> {
  const [copy, { components }] = await Promise.all([readTip(repository), state]);
  const names = [...components.keys()].toSorted();
  if (copy === undefined) return { affected: names, unaffected: [] };
  const own = componentNames(castle);
  const differences = await diffRevisions(copy, [...components.values()]);
  const needsUpdate = (name: string): boolean => {
    const one = components.get(name);
    const commit = revisionCommit(one?.revision);
    if (commit === undefined || one?.verdict.kind === "false") return true;
    const paths = differences.get(commit);
    if (paths === undefined) return true;
    if (commit === copy.commit) return false;
    const component = own.find((known) => known === name);
    // The files that a user's own Kustomization reads are unknown.
    if (component === undefined || castle.gitops === undefined) return true;
    return isAffected(castle.gitops, component, paths);
  };
  return { affected: names.filter(needsUpdate), unaffected: names.filter((name) => !needsUpdate(name)) };
}

/** The files that differ from the tip, by applied commit. */
async function diffRevisions(
  { repository, commit }: RepositoryTip,
  components: readonly FluxComponent[],
): Promise<ReadonlyMap<string, readonly string[] | undefined>> {
  const applied = new Set(components.flatMap(({ revision }) => revisionCommit(revision) ?? []));
  return new Map(
    await Promise.all(
      [...applied].map(
        async (one) => [one, one === commit ? [] : await repository.changedFiles(one, commit)] as const,
      ),
    ),
  );
}

interface RepositoryTip {
  readonly repository: Repository;
  readonly commit: string;
}

async function readTip(opening: Promise<Repository>): Promise<RepositoryTip | undefined> {
  try {
    const repository = await opening;
    const { commit } = await repository.fetchTip();
    return commit === undefined ? undefined : { repository, commit };
  } catch (error) {
    if (error instanceof CastleError && error.code.startsWith("gitops/")) return undefined;
    throw error;
  }
}
