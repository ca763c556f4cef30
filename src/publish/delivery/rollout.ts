import { CastleError } from "../../errors/castle-error.ts";
import type { ImagePlace } from "../../gitops/edit/image-place.ts";
import { splitReference } from "../../gitops/edit/reference-parts.ts";
import {
  type FluxKustomization,
  fluxObjectPath,
  gitRepositoryShape,
  revisionCommit,
} from "../../gitops/flux-client.ts";
import { readResource } from "../../kubernetes/read-resource.ts";
import { pollCluster } from "./cluster-poll.ts";
import type { Delivery, DeliveryCluster, ReleaseName } from "./delivery.ts";
import type { FluxSync } from "./flux-sync.ts";
import { ApplyWatcher, type RevisionChecker } from "./reconcile.ts";
import {
  deadlineFault,
  findMissedDeadline,
  findRolloutFault,
  hasProblem,
  isPulling,
  rolloutError,
  type RolloutFault,
  SchedulingWatcher,
} from "./rollout-fault.ts";
import {
  type Condition,
  findContainer,
  findNewestReplicaSet,
  findWorkloads,
  isReady,
  listPods,
  type Pod,
  readWorkload,
  type Workload,
} from "./workload.ts";

/** A Deployment whose pods all run the release. */
export interface RolledOutWorkload {
  readonly workload: Workload;
  readonly pods: readonly Pod[];
}

interface ExpectedRollout {
  readonly release: ReleaseName;
  readonly place: ImagePlace;
  readonly sync: Pick<FluxSync, "source" | "kustomizations">;
  readonly revisions: Pick<RevisionChecker, "holds">;
}

type RolloutContext = Pick<Delivery, "site" | "signal" | "timeout" | "report">;

const POLL_INTERVAL_MS = 100;

/**
 * Waits until all pods of the affected Deployments run this release, and no older pod receives requests.
 * @throws CastleError publish/rollout with the cluster's own message, publish/flux, publish/superseded, publish/unverified
 */
export async function waitForRollout(
  delivery: RolloutContext,
  cluster: DeliveryCluster,
  expected: ExpectedRollout,
): Promise<readonly RolledOutWorkload[]> {
  const { signal, timeout, site, report } = delivery;
  const watcher = new RolloutWatcher(delivery, cluster, expected);
  let lastProgress = "";
  return pollCluster(
    async () => {
      const { done, progress } = await watcher.check();
      if (progress !== lastProgress) {
        lastProgress = progress;
        report({ type: "progress", id: "publish-rollout", message: progress });
      }
      return done;
    },
    {
      interval: POLL_INTERVAL_MS,
      timeout,
      signal,
      onTimeout: () =>
        new CastleError("publish/rollout", {
          message: `${site.name} is not rolled out after ${Math.round(timeout / 1_000)} s: ${lastProgress}`,
          hint: "kubectl get deployments,pods -A; to keep waiting: castle publish --resume",
        }),
    },
  );
}

class RolloutWatcher {
  readonly #delivery: RolloutContext;
  readonly #cluster: DeliveryCluster;
  readonly #expected: ExpectedRollout;
  readonly #applies: readonly ApplyWatcher[];
  /** At the last check, a Deployment did not run the release. */
  #isAway = false;
  /** Progress deadlines that were already missed at the first check, by Deployment. */
  readonly #missed = new Map<string, Condition["lastUpdateTime"]>();
  /** By Deployment. */
  readonly #scheduling = new Map<string, SchedulingWatcher>();

  constructor(delivery: RolloutContext, cluster: DeliveryCluster, expected: ExpectedRollout) {
    this.#delivery = delivery;
    this.#cluster = cluster;
    this.#expected = expected;
    this.#applies = expected.sync.kustomizations.map(
      (one) => new ApplyWatcher(cluster.api, one, expected.revisions, delivery.signal),
    );
  }

  async check(): Promise<{
    readonly done: readonly RolledOutWorkload[] | undefined;
    readonly progress: string;
  }> {
    // Flux has not applied the release yet, has failed to, or a later release has replaced it.
    const [workloads] = await Promise.all([
      this.#workloads(),
      this.#isAway ? this.#assertUnderWay() : undefined,
    ]);
    const current = workloads.filter((workload) => this.#isCurrent(workload.spec.template.spec));
    this.#isAway = current.length === 0 || current.length < workloads.length;
    if (workloads.length === 0)
      return { done: undefined, progress: "no Deployment runs the site's image yet" };
    if (this.#isAway) {
      return { done: undefined, progress: "Flux has not updated the Deployment yet" };
    }
    const all = await Promise.all(current.map((workload) => this.#one(workload)));
    const done = all.every(({ isDone }) => isDone) ? all : undefined;
    return { done, progress: all.map(({ progress }) => progress).join(", ") };
  }

  /** The Deployment in the manifest, or those that come from its Kustomization or chart. */
  async #workloads(): Promise<readonly Workload[]> {
    const { api } = this.#cluster;
    const { signal, site } = this.#delivery;
    const { sync, place } = this.#expected;
    const { object } = place;
    if (object?.kind === "Deployment" && object.namespace !== undefined) {
      const { namespace, name } = object;
      const found = await readWorkload(api, { namespace, name }, signal);
      return found === undefined ? [] : [found];
    }
    const all = await findWorkloads(api, site.image, signal);
    return all.filter(({ metadata }) => isAppliedBy(metadata.labels, sync.kustomizations, object));
  }

  async #assertUnderWay(): Promise<void> {
    const { sync, revisions } = this.#expected;
    const { status } = await readResource(this.#cluster.api, {
      path: fluxObjectPath("GitRepository", sync.source.metadata),
      shape: gitRepositoryShape,
      signal: this.#delivery.signal,
    });
    await revisions.holds(revisionCommit(status?.artifact?.revision));
    await Promise.all(this.#applies.map((one) => one.check()));
  }

  #isCurrent(spec: Parameters<typeof findContainer>[0]): boolean {
    const container = findContainer(spec, this.#delivery.site.image);
    return (
      container !== undefined && splitReference(container.image).digest === this.#expected.release.digest
    );
  }

  async #one(
    workload: Workload,
  ): Promise<RolledOutWorkload & { readonly isDone: boolean; readonly progress: string }> {
    const { api } = this.#cluster;
    const { signal } = this.#delivery;
    const pods = await listPods(api, workload, signal);
    const ours = pods.filter(({ spec }) => this.#isCurrent(spec));
    const { spec, status, metadata } = workload;
    const wanted = spec.replicas ?? 1;
    const { observedGeneration = 0, updatedReplicas = 0, availableReplicas = 0, replicas = 0 } = status ?? {};
    const isObserved = observedGeneration >= (metadata.generation ?? 0);
    const fault = isObserved ? await this.#fault(workload, ours) : undefined;
    if (fault !== undefined) throw await rolloutError(api, workload, fault, signal);
    const ready = ours.filter(isReady);
    const isDone =
      isObserved &&
      [updatedReplicas, availableReplicas, replicas, pods.length, ready.length].every(
        (count) => count === wanted,
      );
    const old = pods.length - ours.length;
    const progress = `${ready.length} of ${wanted} pods ready${old === 0 ? "" : `, ${old} old`}`;
    return { workload, pods: ours, isDone, progress };
  }

  /** Sends another request only if there may be a problem. */
  async #fault(workload: Workload, ours: readonly Pod[]): Promise<RolloutFault | undefined> {
    if (workload.spec.replicas === 0) {
      return { reason: "ScaledToZero", message: "it is scaled to 0, so nothing serves the release" };
    }
    const late = findMissedDeadline(workload);
    const { uid } = workload.metadata;
    // A deadline that was missed before the first check belongs to an earlier release, or its cause may be fixed.
    if (!this.#missed.has(uid)) this.#missed.set(uid, late?.lastUpdateTime);
    else if (late !== undefined && late.lastUpdateTime !== this.#missed.get(uid)) {
      if (!(await isPulling(this.#cluster.api, ours, this.#delivery.signal)))
        return deadlineFault(late, ours);
      // A slow pull gets the whole timeout.
      this.#missed.set(uid, late.lastUpdateTime);
    }
    if (!hasProblem(workload, ours)) {
      const scheduling = this.#scheduling.get(uid) ?? new SchedulingWatcher();
      this.#scheduling.set(uid, scheduling);
      return scheduling.findFault(this.#cluster.api, ours, this.#delivery.signal);
    }
    const newest = await findNewestReplicaSet(this.#cluster.api, workload, this.#delivery.signal);
    if (newest === undefined || !this.#isCurrent(newest.spec.template.spec)) return undefined;
    return findRolloutFault(newest, ours);
  }
}

/**
 * Whether an object comes from the place in the manifests, according to Flux's labels. Another release of the same
 * image may run beside it, for example staging beside production.
 * @param applying the Kustomizations that apply the manifest
 * @param object that names the image; may be a Kustomization or a HelmRelease
 */
export function isAppliedBy(
  labels: Readonly<Record<string, string>> | undefined,
  applying: readonly Pick<FluxKustomization, "metadata">[],
  object: ImagePlace["object"],
): boolean {
  const owner = (tool: string) => ({
    name: labels?.[`${tool}.toolkit.fluxcd.io/name`],
    namespace: labels?.[`${tool}.toolkit.fluxcd.io/namespace`],
  });
  const isNamed = ({ name, namespace }: ReturnType<typeof owner>) =>
    object?.name === name && (object?.namespace ?? namespace) === namespace;
  const release = owner("helm");
  // Helm values may come from a ConfigMap, which does not name its release.
  if (release.name !== undefined) return object?.kind !== "HelmRelease" || isNamed(release);
  const kustomization = owner("kustomize");
  if (object?.kind === "Kustomization" && isNamed(kustomization)) return true;
  return applying.some(
    ({ metadata }) => metadata.name === kustomization.name && metadata.namespace === kustomization.namespace,
  );
}
