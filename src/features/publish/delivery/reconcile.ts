import { CastleError } from "../../../support/errors/castle-error.ts";
import { CommitTracker } from "../../../clients/flux/commit-tracker.ts";
import {
  FLUX_KINDS,
  type FluxObject,
  type Kustomization,
  Kustomizations,
} from "../../../clients/flux/model.ts";
import {
  adviseOnFailure,
  assessAttempt,
  findFailedDependency,
  isWaitingForDependency,
} from "../../../clients/flux/readiness.ts";
import { requestReconcile } from "../../../clients/flux/request.ts";
import { type Failure, type Observation, toFailure } from "../../../clients/flux/wait.ts";
import { showsRelease } from "../../../clients/git/edit/image-edit.ts";
import { objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { findCondition } from "../../../clients/kubernetes/model/meta.ts";
import { type Api, get, list } from "../../../clients/kubernetes/model/read.ts";
import { objectName } from "../../../clients/kubernetes/object.ts";
import { unexpectedResponseError } from "../../../clients/kubernetes/read-resource.ts";
import { pollCluster } from "./cluster-poll.ts";
import type { Delivery, DeliveryCluster, ReleaseName } from "./delivery.ts";
import type { FluxSync } from "./flux-sync.ts";
import { readLiveRelease } from "./live-release.ts";

const POLL_INTERVAL_MS = 100;
/**
 * Milliseconds that a Kustomization gets to apply a new revision by itself. A request in that time would make it apply
 * the revision twice.
 */
const SELF_RECONCILE_MS = 1_000;
/** Milliseconds for which a retry must run without an error. Until it fails, it looks like a first attempt. */
const RETRY_PROBATION_MS = 5_000;
/** Timeout for Flux to fetch and apply the commit. */
const RECONCILE_TIMEOUT_MS = 60_000;

type ReconcileContext = Pick<Delivery, "now" | "signal">;

/** Follows our commit, and later ones that still name the release. Any other throws CastleError publish/superseded. */
export function trackRelease(delivery: Delivery, release: ReleaseName, commit: string): CommitTracker {
  return new CommitTracker(delivery.manifests.repository, commit, async (revision) => {
    const { place } = await readLiveRelease(delivery, { commit: revision });
    if (showsRelease(place, release)) return;
    throw new CastleError("publish/superseded", {
      message: `${release.tag} was superseded: the later commit ${revision.slice(0, 12)} specifies ${place.tag ?? place.digest ?? "another image"}`,
      hint: "castle releases shows what is live",
      details: { revision, commit, tag: place.tag },
    });
  });
}

/**
 * Makes Flux fetch at once, and waits until it has our commit.
 * @throws CastleError publish/flux with Flux's own words, publish/superseded, publish/unverified
 */
export async function waitForSource(
  context: ReconcileContext,
  { api }: DeliveryCluster,
  { source }: Pick<FluxSync, "source">,
  commit: CommitTracker,
): Promise<void> {
  await reconcileObject(context, api, source, async (found) => {
    if (await commit.isFetchedBy(found)) return { result: true };
    const { kind, words } = assessAttempt(found);
    if (kind !== "false") return { hasRecovered: kind === "true" };
    return { failure: describeFailure(found, `cannot fetch the commit: ${words}`) };
  });
}

/**
 * Waits until Flux begins to apply our commit. It reports success only after all objects are healthy, which the
 * rollout's own check detects sooner.
 */
export async function waitForKustomizations(
  context: ReconcileContext,
  { api }: DeliveryCluster,
  { kustomizations }: Pick<FluxSync, "kustomizations">,
  commit: CommitTracker,
): Promise<void> {
  const waitFor = (kustomization: Kustomization) => {
    let refusedAt = -Infinity;
    return reconcileObject(context, api, kustomization, async (found) => {
      const { stage, failure } = await assessApply(api, found, commit, context.signal);
      if (stage === "refused") refusedAt = performance.now();
      const hasBegun = stage === "attempted" && performance.now() - refusedAt >= RETRY_PROBATION_MS;
      return stage === "applied" || hasBegun ? { result: true } : { failure };
    });
  };
  await Promise.all(kustomizations.map(waitFor));
}

/** Observes an object until it has our commit, and requests one reconciliation if it needs one. */
function reconcileObject(
  { now, signal }: ReconcileContext,
  api: Api,
  object: FluxObject,
  assess: (found: FluxObject) => Promise<Observation<true>>,
): Promise<true> {
  const kind = FLUX_KINDS[object.kind];
  const isSource = object.kind === "GitRepository";
  let requestAt = performance.now() + (isSource ? 0 : SELF_RECONCILE_MS);
  const observe = async () => {
    const found = await get(api, kind, { ...object.metadata, signal });
    const observation = await assess(found);
    if ("result" in observation) return observation;
    if (performance.now() >= requestAt) {
      const response = await requestReconcile(api, object, now().toISOString(), signal);
      // Without the permission for it, castle waits for Flux's next interval.
      if (response.status !== 200 && response.status !== 403)
        throw unexpectedResponseError(objectPath(kind, object.metadata), response);
      requestAt = Infinity;
    }
    if (found.spec.suspend) throw stuckError(object, "was suspended in the meantime");
    return { ...observation, message: findCondition(found, "Ready") && assessAttempt(found).words };
  };
  return pollCluster(observe, {
    interval: POLL_INTERVAL_MS,
    timeout: RECONCILE_TIMEOUT_MS,
    signal,
    onTimeout: (last = "no status yet") =>
      stuckError(object, `has not ${isSource ? "fetched" : "applied"} the commit: ${last}`),
  });
}

/** How far a Kustomization is with our commit, and its failure or that of one that it depends on. */
export async function assessApply(
  api: Api,
  found: FluxObject,
  commit: CommitTracker,
  signal: AbortSignal,
): Promise<{ readonly stage: "behind" | "attempted" | "refused" | "applied"; readonly failure?: Failure }> {
  const stage = await commit.findStage(found);
  const verdict = assessAttempt(found);
  const reason = verdict.kind === "false" ? verdict.condition.reason : undefined;
  if (stage === "attempted" && /Build|Reconciliation|Artifact|Prune/.test(reason ?? ""))
    return { stage: "refused", failure: describeFailure(found, `cannot apply the commit: ${verdict.words}`) };
  if (stage === "applied" || !isWaitingForDependency(found)) return { stage };
  const failed = findFailedDependency<FluxObject>(found, await list(api, Kustomizations, { signal }));
  if (failed === undefined) return { stage };
  const cause = `because it depends on ${objectName(failed)}: ${assessAttempt(failed).words}`;
  return { stage, failure: toFailure(failed, stuckError(found, `cannot apply the commit, ${cause}`)) };
}

function describeFailure(object: FluxObject, problem: string): Failure {
  return toFailure(object, stuckError(object, problem));
}

function stuckError(object: FluxObject, problem: string): CastleError {
  return new CastleError("publish/flux", {
    message: `${objectName(object)} ${problem}`,
    hint: adviseOnFailure(problem) ?? "kubectl -n flux-system get gitrepositories,kustomizations",
  });
}
