import { CastleError } from "../../../support/errors/castle-error.ts";
import type { CommitTracker } from "../../../clients/flux/commit-tracker.ts";
import {
  findDeployer,
  type FluxKey,
  GitRepositories,
  isDeployedBy,
  Kustomizations,
  type Reference,
} from "../../../clients/flux/model.ts";
import type { Failure, Observation } from "../../../clients/flux/wait.ts";
import type { ImagePlace } from "../../../clients/git/edit/image-place.ts";
import { isReady, type Metadata } from "../../../clients/kubernetes/model/meta.ts";
import { hasFinished, type Pod, type PodSpec } from "../../../clients/kubernetes/model/pod.ts";
import { find, get } from "../../../clients/kubernetes/model/read.ts";
import { assessRollout, findMissedDeadline, isObserved } from "../../../clients/kubernetes/model/rollout.ts";
import { type Deployment, Deployments } from "../../../clients/kubernetes/model/workload.ts";
import { memoize } from "../../../support/memoize.ts";
import { pollCluster } from "./cluster-poll.ts";
import type { Delivery, DeliveryCluster, ReleaseName } from "./delivery.ts";
import type { FluxSync } from "./flux-sync.ts";
import { assessApply } from "./reconcile.ts";
import {
  deadlineFinding,
  diagnoseRollout,
  hasProblem,
  isPulling,
  rolloutError,
  type RolloutFinding,
  SchedulingWatcher,
} from "./rollout-finding.ts";
import { findContainer, findNewestReplicaSet, findWorkloads, listPods } from "./workload.ts";
import { splitReference } from "../../../clients/registry/image-name.ts";

/** A Deployment whose pods all run the release. */
export interface RolledOutWorkload {
  readonly workload: Deployment;
  readonly pods: readonly Pod[];
}

interface ExpectedRollout {
  readonly release: ReleaseName;
  readonly place: ImagePlace;
  readonly sync: Pick<FluxSync, "source" | "kustomizations">;
  readonly tracker: CommitTracker;
}

type RolloutContext = Pick<Delivery, "site" | "signal" | "timeout" | "report">;

const POLL_INTERVAL_MS = 100;

/**
 * Waits until all pods of the affected Deployments run this release, and no older pod receives requests.
 * @throws CastleError publish/rollout with the cluster's own message, publish/flux, publish/superseded, publish/unverified
 */
export function waitForRollout(
  delivery: RolloutContext,
  cluster: DeliveryCluster,
  expected: ExpectedRollout,
): Promise<readonly RolledOutWorkload[]> {
  const { signal, timeout, site, report } = delivery;
  const watcher = new RolloutWatcher(delivery, cluster, expected);
  return pollCluster(() => watcher.observe(), {
    interval: POLL_INTERVAL_MS,
    timeout,
    signal,
    onProgress: (message) => report({ type: "progress", id: "publish-rollout", message }),
    onTimeout: (last = "") =>
      new CastleError("publish/rollout", {
        message: `${site.name} is not rolled out after ${Math.round(timeout / 1_000)} s: ${last}`,
        hint: "kubectl get deployments,pods -A; to keep waiting: castle publish --resume",
      }),
  });
}

class RolloutWatcher {
  readonly #delivery: RolloutContext;
  readonly #cluster: DeliveryCluster;
  readonly #expected: ExpectedRollout;
  /** At the last check, a Deployment did not run the release. */
  #isAway = false;
  /** Progress deadlines that were already missed at the first check, by Deployment. */
  readonly #missed = new Map<string, string | undefined>();
  /** UIDs of the pods that had finished at the first check, by Deployment. An eviction or a shutdown leaves them. */
  readonly #leftovers = new Map<string, readonly string[]>();
  /** By Deployment. */
  readonly #scheduling = new Map<string, SchedulingWatcher>();

  constructor(delivery: RolloutContext, cluster: DeliveryCluster, expected: ExpectedRollout) {
    this.#delivery = delivery;
    this.#cluster = cluster;
    this.#expected = expected;
  }

  async observe(): Promise<Observation<readonly RolledOutWorkload[]>> {
    // Flux has not applied the release yet, has failed to, or a later release has replaced it.
    const [workloads, failure] = await Promise.all([
      this.#workloads(),
      this.#isAway ? this.#findFluxFailure() : undefined,
    ]);
    this.#isAway =
      workloads.length === 0 || !workloads.every(({ spec }) => this.#isCurrent(spec.template.spec));
    if (workloads.length === 0) return { message: "no Deployment runs the site's image yet", failure };
    if (this.#isAway) return { message: "Flux has not updated the Deployment yet", failure };
    const all = await Promise.all(workloads.map((workload) => this.#one(workload)));
    const message = all.map(({ progress }) => progress).join(", ");
    return all.every(({ isDone }) => isDone) ? { result: all, message } : { message, failure };
  }

  /** The Deployment in the manifest, or those that come from its Kustomization or chart. */
  async #workloads(): Promise<readonly Deployment[]> {
    const { api } = this.#cluster;
    const { signal, site } = this.#delivery;
    const { sync, place } = this.#expected;
    const { object } = place;
    if (object?.kind === "Deployment" && object.namespace !== undefined) {
      const { namespace, name } = object;
      const found = await find(api, Deployments, { namespace, name, signal });
      return found === undefined ? [] : [found];
    }
    const all = await findWorkloads(api, site.image, signal);
    return all.filter(({ metadata }) => isAppliedBy(metadata, sync.kustomizations, object));
  }

  /** @throws CastleError publish/superseded */
  async #findFluxFailure(): Promise<Failure | undefined> {
    const { api } = this.#cluster;
    const { signal } = this.#delivery;
    const { sync, tracker } = this.#expected;
    await tracker.isFetchedBy(await get(api, GitRepositories, { ...sync.source.metadata, signal }));
    const applies = sync.kustomizations.map(async ({ metadata }) =>
      assessApply(api, await get(api, Kustomizations, { ...metadata, signal }), tracker, signal),
    );
    return (await Promise.all(applies)).find(({ failure }) => failure !== undefined)?.failure;
  }

  #isCurrent(spec: PodSpec): boolean {
    const container = findContainer(spec, this.#delivery.site.image);
    return (
      container !== undefined && splitReference(container.image).digest === this.#expected.release.digest
    );
  }

  async #one(
    workload: Deployment,
  ): Promise<RolledOutWorkload & { readonly isDone: boolean; readonly progress: string }> {
    const { api } = this.#cluster;
    const { signal } = this.#delivery;
    const listed = await listPods(api, workload, signal);
    const { uid } = workload.metadata;
    const leftovers = memoize(this.#leftovers, uid, () =>
      listed.filter(hasFinished).map(({ metadata }) => metadata.uid),
    );
    const watched = listed.filter(
      ({ metadata, spec }) => this.#isCurrent(spec) && !leftovers.includes(metadata.uid),
    );
    const finding = isObserved(workload) ? await this.#finding(workload, watched) : undefined;
    if (finding !== undefined) throw await rolloutError(api, workload, finding, signal);
    const pods = listed.filter((pod) => !hasFinished(pod));
    const ours = pods.filter(({ spec }) => this.#isCurrent(spec));
    const ready = ours.filter(isReady);
    const { state, wanted } = assessRollout(workload);
    // These pods are verified next, so they have to agree with the Deployment's status.
    const isDone = state === "complete" && pods.length === wanted && ready.length === wanted;
    const old = pods.length - ours.length;
    const progress = `${ready.length} of ${wanted} pods ready${old === 0 ? "" : `, ${old} old`}`;
    return { workload, pods: ours, isDone, progress };
  }

  /** Sends another request only if there may be a problem. */
  async #finding(workload: Deployment, ours: readonly Pod[]): Promise<RolloutFinding | undefined> {
    if (workload.spec.replicas === 0) {
      return { reason: "ScaledToZero", message: "it is scaled to 0, so nothing serves the release" };
    }
    const late = findMissedDeadline(workload);
    const { uid } = workload.metadata;
    // A deadline that was missed before the first check belongs to an earlier release, or its cause may be fixed.
    if (!this.#missed.has(uid)) this.#missed.set(uid, late?.lastUpdateTime);
    else if (late !== undefined && late.lastUpdateTime !== this.#missed.get(uid)) {
      if (!(await isPulling(this.#cluster.api, ours, this.#delivery.signal)))
        return deadlineFinding(late, ours);
      // A slow pull gets the whole timeout.
      this.#missed.set(uid, late.lastUpdateTime);
    }
    if (!hasProblem(workload, ours)) {
      const scheduling = memoize(this.#scheduling, uid, () => new SchedulingWatcher());
      return scheduling.diagnose(this.#cluster.api, ours, this.#delivery.signal);
    }
    const newest = await findNewestReplicaSet(this.#cluster.api, workload, this.#delivery.signal);
    if (newest === undefined || !this.#isCurrent(newest.spec.template.spec)) return undefined;
    return diagnoseRollout(newest, ours);
  }
}

/**
 * Whether an object comes from the place in the manifests, according to Flux's labels. Another release of the same
 * image may run beside it, for example staging beside production.
 * @param applying the Kustomizations that apply the manifest
 * @param object that names the image; may be a Kustomization or a HelmRelease
 */
export function isAppliedBy(
  metadata: Pick<Metadata, "labels">,
  applying: readonly FluxKey[],
  object: ImagePlace["object"],
): boolean {
  const isNamed = (one: Reference | undefined) =>
    one !== undefined && object?.name === one.name && (object.namespace ?? one.namespace) === one.namespace;
  const release = findDeployer(metadata, "HelmRelease");
  // Helm values may come from a ConfigMap, which does not name its release.
  if (release !== undefined) return object?.kind !== "HelmRelease" || isNamed(release);
  if (object?.kind === "Kustomization" && isNamed(findDeployer(metadata, "Kustomization"))) return true;
  return applying.some((one) => isDeployedBy(metadata, one));
}
