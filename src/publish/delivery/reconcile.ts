import { CastleError } from "../../errors/castle-error.ts";
import { showsRelease } from "../../gitops/edit/image-edit.ts";
import {
  adviseOnFailure,
  annotateReconcile,
  FailureTimer,
  findFailedDependency,
  type FluxKustomization,
  fluxListPath,
  type FluxObject,
  fluxObjectPath,
  gitRepositoryShape,
  kustomizationList,
  kustomizationShape,
  readyCondition,
  revisionCommit,
} from "../../gitops/flux-client.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { readResource, unexpectedResponseError } from "../../kubernetes/read-resource.ts";
import { pollCluster } from "./cluster-poll.ts";
import type { Delivery, DeliveryCluster, ReleaseName } from "./delivery.ts";
import { FLUX_GRACE_PERIOD_MS, fluxObjectName, type FluxSync } from "./flux-sync.ts";
import { readLiveRelease } from "./live-release.ts";

const POLL_INTERVAL_MS = 100;
/**
 * Milliseconds that a Kustomization gets to apply a new revision by itself. A request in that time would make it apply
 * the revision twice.
 */
const SELF_RECONCILE_MS = 1_000;
/** Timeout for Flux to fetch and apply the commit. */
const RECONCILE_TIMEOUT_MS = 60_000;

type ReconcileContext = Pick<Delivery, "now" | "signal">;
type RevisionCheck = Pick<RevisionChecker, "holds">;

/**
 * Makes Flux fetch at once, and waits until it has our commit. A handled request does not say which revision was
 * fetched.
 * @throws CastleError publish/flux with Flux' own words, publish/superseded, publish/unverified
 */
export async function waitForSource(
  { now, signal }: ReconcileContext,
  { api }: DeliveryCluster,
  { source }: Pick<FluxSync, "source">,
  revisions: RevisionCheck,
): Promise<void> {
  const path = fluxObjectPath("GitRepository", source.metadata);
  let requested = false;
  let lastMessage = "no status yet";
  const failure = new FailureTimer();
  await pollCluster(
    async () => {
      const found = await readResource(api, { path, shape: gitRepositoryShape, signal });
      if (await revisions.holds(revisionCommit(found.status?.artifact?.revision))) return true;
      if (!requested) await requestReconcile(api, path, now(), signal);
      requested = true;
      const ready = readyCondition(found);
      lastMessage = readyMessage(found) ?? lastMessage;
      if (found.spec.suspend === true)
        throw fluxStuckError(`${fluxObjectName(source)} was suspended in the meantime`);
      // While Flux retries, the condition is Unknown, which does not clear the error.
      if (ready?.status === "True") failure.reset();
      if (ready?.status !== "False" || !failure.hasLasted(FLUX_GRACE_PERIOD_MS)) return undefined;
      throw fluxStuckError(`${fluxObjectName(source)} cannot fetch the commit: ${lastMessage}`);
    },
    {
      interval: POLL_INTERVAL_MS,
      timeout: RECONCILE_TIMEOUT_MS,
      signal,
      onTimeout: () => fluxStuckError(`${fluxObjectName(source)} has not fetched the commit: ${lastMessage}`),
    },
  );
}

/**
 * Waits until Flux begins to apply our commit. It reports success only after all objects are healthy, which the
 * rollout's own check detects sooner.
 */
export async function waitForKustomizations(
  { now, signal }: ReconcileContext,
  { api }: DeliveryCluster,
  { kustomizations }: Pick<FluxSync, "kustomizations">,
  revisions: RevisionCheck,
): Promise<void> {
  await Promise.all(
    kustomizations.map(async (one) => {
      const path = fluxObjectPath("Kustomization", one.metadata);
      const began = performance.now();
      let requested = false;
      let lastMessage = "no status yet";
      const watcher = new ApplyWatcher(api, one, revisions, signal);
      let refusedLast = -Infinity;
      await pollCluster(
        async () => {
          const { found, progress } = await watcher.check();
          if (progress === "applied") return true;
          if (progress === "refused") refusedLast = performance.now();
          // After an error, the next attempt first looks like a success, so it has to last longer than the failed one.
          if (progress === "attempted" && performance.now() - refusedLast >= FLUX_GRACE_PERIOD_MS)
            return true;
          if (!requested && performance.now() - began > SELF_RECONCILE_MS) {
            await requestReconcile(api, path, now(), signal);
            requested = true;
          }
          lastMessage = readyMessage(found) ?? lastMessage;
          if (found.spec.suspend === true)
            throw fluxStuckError(`${fluxObjectName(one)} was suspended in the meantime`);
          return undefined;
        },
        {
          interval: POLL_INTERVAL_MS,
          timeout: RECONCILE_TIMEOUT_MS,
          signal,
          onTimeout: () =>
            fluxStuckError(`${fluxObjectName(one)} has not applied the commit: ${lastMessage}`),
        },
      );
    }),
  );
}

/** Follows the attempts of one Kustomization to apply our commit. */
export class ApplyWatcher {
  readonly #api: KubernetesApi;
  readonly #path: string;
  readonly #revisions: RevisionCheck;
  readonly #signal: AbortSignal;
  readonly #failure = new FailureTimer();

  constructor(
    api: KubernetesApi,
    { metadata }: FluxKustomization,
    revisions: RevisionCheck,
    signal: AbortSignal,
  ) {
    this.#api = api;
    this.#path = fluxObjectPath("Kustomization", metadata);
    this.#revisions = revisions;
    this.#signal = signal;
  }

  /** @throws CastleError publish/flux with the lasting error of the Kustomization, or of one that it depends on */
  async check() {
    const signal = this.#signal;
    const found = await readResource(this.#api, { path: this.#path, shape: kustomizationShape, signal });
    const progress = await readProgress(found, this.#revisions);
    const failed =
      progress === "refused" ? found : progress === "applied" ? undefined : await this.#findBlocker(found);
    if (failed === undefined || !this.#failure.hasLasted(FLUX_GRACE_PERIOD_MS)) return { found, progress };
    const cause = failed === found ? "" : `, because it depends on ${fluxObjectName(failed)}`;
    throw fluxStuckError(`${fluxObjectName(found)} cannot apply the commit${cause}: ${readyMessage(failed)}`);
  }

  async #findBlocker(waiting: FluxKustomization): Promise<FluxKustomization | undefined> {
    if (readyCondition(waiting)?.reason !== "DependencyNotReady") return undefined;
    const path = fluxListPath("Kustomization");
    const { items } = await readResource(this.#api, { path, shape: kustomizationList, signal: this.#signal });
    return findFailedDependency(waiting, items);
  }
}

/** The progress of Flux with our commit. */
async function readProgress(
  kustomization: FluxKustomization,
  revisions: RevisionCheck,
): Promise<"behind" | "attempted" | "refused" | "applied"> {
  const { lastAppliedRevision, lastAttemptedRevision } = kustomization.status ?? {};
  if (await revisions.holds(revisionCommit(lastAppliedRevision))) return "applied";
  if (!(await revisions.holds(revisionCommit(lastAttemptedRevision)))) return "behind";
  const ready = readyCondition(kustomization);
  const isRefused =
    ready?.status === "False" && /Build|Reconciliation|Artifact|Prune/.test(ready.reason ?? "");
  return isRefused ? "refused" : "attempted";
}

function readyMessage(object: FluxObject): string | undefined {
  const ready = readyCondition(object);
  return ready === undefined ? undefined : `${ready.reason ?? ""}: ${ready.message ?? ""}`;
}

/** Makes Flux reconcile now. Without the permission for it, castle waits for Flux's next interval. */
async function requestReconcile(
  api: KubernetesApi,
  path: string,
  now: Date,
  signal: AbortSignal,
): Promise<void> {
  const response = await annotateReconcile(api, path, now.toISOString(), signal);
  if (response.status !== 200 && response.status !== 403) throw unexpectedResponseError(path, response);
}

function fluxStuckError(message: string): CastleError {
  return new CastleError("publish/flux", {
    message,
    hint: adviseOnFailure(message) ?? "kubectl -n flux-system get gitrepositories,kustomizations",
  });
}

/**
 * Checks whether a revision contains our release: our commit, or a later one that still names it. Caches the results,
 * because each revision is checked many times.
 */
export class RevisionChecker {
  readonly #delivery: Delivery;
  readonly #release: ReleaseName;
  readonly #commit: string;
  readonly #known = new Map<string, Promise<boolean>>();

  constructor(delivery: Delivery, release: ReleaseName, commit: string) {
    this.#delivery = delivery;
    this.#release = release;
    this.#commit = commit;
    this.#known.set(commit, Promise.resolve(true));
  }

  /** @throws CastleError publish/superseded */
  holds(revision: string | undefined): Promise<boolean> {
    if (revision === undefined) return Promise.resolve(false);
    const known = this.#known.get(revision) ?? this.#judge(revision);
    this.#known.set(revision, known);
    return known;
  }

  async #judge(revision: string): Promise<boolean> {
    const { repository } = this.#delivery.manifests;
    await repository.fetchTip();
    if (!(await repository.isAncestor(this.#commit, revision))) {
      // An older revision, or one of a branch that was rewritten.
      if (await repository.isAncestor(revision, this.#commit)) return false;
      this.#known.delete(revision);
      return false;
    }
    const { place } = await readLiveRelease(this.#delivery, { commit: revision });
    if (showsRelease(place, this.#release)) return true;
    throw new CastleError("publish/superseded", {
      message: `${this.#release.tag} was superseded: the later commit ${revision.slice(0, 12)} specifies ${place.tag ?? place.digest ?? "another image"}`,
      hint: "castle releases shows what is live",
      details: { revision, commit: this.#commit, tag: place.tag },
    });
  }
}
