import { ignoreFailure } from "../../../support/errors/failure.ts";
import { listFluxObjects } from "../../../clients/flux/app-progress.ts";
import type { Repository } from "../../../clients/git/repository.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { runStep } from "../../../support/journal/step.ts";
import { listComponents } from "../../../manifests/platform/components.ts";
import { isRoot, KEPT_SYNC_NAME } from "../../../manifests/platform/flux-sync.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { warnOfUnreadyApps } from "./unready-apps.ts";
import { reconcileNow } from "./flux-state.ts";
import { reconcileDependents, waitForKustomizations, waitForSources, FluxWatcher } from "./flux-wait.ts";
import { findPendingChanges, type PendingChanges } from "./pending-changes.ts";
import { waitForApps } from "./wait-for-apps.ts";

export interface Reconciled {
  /** The revision that these components run now, BRANCH@sha1:COMMIT. */
  readonly revision: string;
  /** The Kustomizations that the pushed change affects: components and applications. */
  readonly components: readonly string[];
  /**
   * The components that it does not affect: they are at an earlier revision, and apply this one at Flux's next
   * interval.
   */
  readonly unaffected: readonly string[];
  /** The components that Flux has applied on request, which reverts manual changes of their objects. */
  readonly applied: readonly string[];
  /** The unaffected components that Flux does not apply, because they are suspended. */
  readonly suspended: readonly string[];
  /** The Kustomizations of the applications that the push has removed. */
  readonly removed: readonly string[];
}

/** Milliseconds between queries. They are short because the user waits, and it takes only a second or two. */
const POLL_INTERVAL_MS = 100;

/**
 * Makes Flux fetch a pushed change immediately, for the components that it affects, and apply the others again to
 * revert drift. Waits until the affected ones are healthy, or all of them if nothing was pushed. If the repository
 * cannot be read from here, all components count as affected. A push that only changes applications leaves the platform
 * alone.
 */
export async function reconcile(
  run: Pick<CastleRun, "castle" | "signal" | "timeout" | "report">,
  api: KubernetesApi,
  repository: Promise<Repository>,
): Promise<Reconciled> {
  const { castle, signal, report } = run;
  const watcher = new FluxWatcher(api, signal, { interval: POLL_INTERVAL_MS });
  const { affected, apps } = await runStep(report, { id: "changes", title: "Pushed changes" }, async () => {
    const pending = await findPendingChanges(
      castle,
      repository,
      watcher.latest(),
      listFluxObjects(api, signal),
    );
    return { ...pending, detail: describeChanges(pending) };
  });
  const { components } = await watcher.latest();
  const platform = listComponents(castle, components.has(KEPT_SYNC_NAME));
  const source = { id: "source", title: "Repository fetched by Flux" };
  const { detail: revision } = await runStep(report, source, async () => {
    const needed = [...affected.map((name) => components.get(name)?.source ?? name), ...apps.listSources()];
    // Even without changes, this verifies that Flux can fetch the repository.
    const sources = needed.length === 0 ? platform.filter(isRoot) : [...new Set(needed)];
    const request = await reconcileNow(api, "GitRepository", sources, signal);
    return { detail: await waitForSources(run, watcher, sources, request) };
  });
  await applyNow(run, watcher, affected);
  const { applied: changed, removed } = await waitForApps(run, api, apps);
  const isPush = affected.length > 0 || apps.hasUnfetched();
  const pushed = isPush ? [...affected, ...changed].toSorted() : [];
  const present = (await watcher.latest()).components;
  const unaffected = [...present.keys()].filter((name) => ![...pushed, ...removed].includes(name)).toSorted();
  const suspended = unaffected.filter((name) => present.get(name)?.isSuspended === true);
  const others = unaffected.filter((name) => !suspended.includes(name));
  const awaited = isPush ? [] : others.filter((name) => platform.includes(name));
  await applyNow(run, watcher, awaited);
  await warnOfUnreadyApps(run, api, ["not ready"]);
  if (!isPush || affected.length > 0) {
    // Nothing waits for these. Definitions are left out, because they take an API server seconds.
    const rest = others.filter((name) => !awaited.includes(name) && !name.endsWith("-crds"));
    await Promise.all(
      rest.map((name) => reconcileNow(api, "Kustomization", [name], signal).catch(ignoreFailure)),
    );
  }
  return { revision, components: pushed, unaffected, applied: [...pushed, ...awaited], suspended, removed };
}

async function applyNow(
  run: Pick<CastleRun, "signal" | "timeout" | "report">,
  watcher: FluxWatcher,
  names: readonly string[],
): Promise<void> {
  if (names.length === 0) return;
  const request = await reconcileNow(watcher.api, "Kustomization", names, run.signal);
  const done = new AbortController();
  const dependents = reconcileDependents(watcher, AbortSignal.any([run.signal, done.signal]));
  await waitForKustomizations(run, watcher, names, request).finally(() => done.abort());
  await dependents;
}

function describeChanges({ affected, apps }: PendingChanges): string {
  const changed = [...affected, ...(apps.hasUnfetched() ? ["applications"] : [])];
  return changed.length === 0 ? "no changes" : `changes for ${changed.join(", ")}`;
}
