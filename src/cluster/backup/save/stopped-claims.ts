import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { Nodes } from "../../../clients/kubernetes/model/core.ts";
import { formatId, isTerminating } from "../../../clients/kubernetes/model/meta.ts";
import {
  findOwner,
  listClaimNames,
  type Pod,
  Pods,
  UNFINISHED,
} from "../../../clients/kubernetes/model/pod.ts";
import { list, remove } from "../../../clients/kubernetes/model/read.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import type { SavedClaim } from "../../../formats/backup/contents.ts";
import { createBarePods, readBarePods } from "../volumes/bare-pods.ts";
import { nameSaved } from "../volumes/claims/definitions.ts";
import {
  listRecoveries,
  placeRecoveries,
  type RecoveryHold,
  releaseHolds,
  updateRecovery,
} from "../volumes/holds.ts";
import { stopPods, type VolumeAccess } from "../volumes/stop-workloads.ts";
import { withApiRetry, withClusterApi } from "../../infrastructure/cluster-access.ts";
import { type Effect, type SavedVolume, selectAffected } from "../../infrastructure/effects.ts";
import { uncordonNode } from "../../node/drain/cordon.ts";
import { drainNode } from "../../node/drain/drain-node.ts";
import type { DrainingRun } from "../../node/drain/draining-run.ts";
import { TEMPORARY_LABEL } from "../../../formats/kubernetes-keys.ts";

const CLEANUP_TIMEOUT_MS = 30_000;

/** The claims whose pods a command has stopped to save them. If it is killed, `castle up` checks and releases them. */
export class StoppedClaims {
  readonly #run: DrainingRun;
  readonly #effects: readonly Effect[];
  /** The node of each claim that had no hold before. */
  readonly #own = new Map<string, string | undefined>();
  readonly released = new Set<string>();

  constructor(run: DrainingRun, effects: readonly Effect[]) {
    [this.#run, this.#effects] = [run, effects];
  }

  get claims(): readonly string[] {
    return [...this.#own.keys()];
  }

  /** @throws CastleError lifecycle/drain-blocked, volume/in-use, kubernetes/… */
  async stop(access: VolumeAccess, definitions: readonly SavedClaim[]): Promise<void> {
    const { api, report, signal } = access;
    if (definitions.length === 0) return;
    await runStep(report, { id: "volume-stop", title: "Pods stopped" }, () =>
      withApiRetry(this.#run, async () => {
        await this.#hold(access, definitions);
        const pods = await listUsers(access, definitions);
        await this.#evict(api, pods);
        for (const { metadata } of pods.filter((pod) => findOwner(pod) === undefined))
          await remove(api, Pods, { ...metadata, signal });
        await stopPods(
          access,
          definitions.map(({ claim }) => claim.metadata),
        );
        return { detail: pods.map(formatId).join(", ") || "none running" };
      }),
    );
  }

  async #hold(access: VolumeAccess, definitions: readonly SavedClaim[]): Promise<void> {
    const { api, signal } = access;
    const [earlier, pods] = [await listRecoveries(api, signal), await listUsers(access, definitions)];
    const recoveries = [];
    for (const saved of definitions) {
      const { recovery } = earlier.find(({ claim }) => formatClaim(claim) === nameSaved(saved)) ?? {};
      if (recovery === undefined) this.#own.set(nameSaved(saved), saved.node);
      const users = pods.filter((pod) => usesClaim(pod, saved) && !isTerminating(pod));
      const bare = await readBarePods(api, users, signal);
      recoveries.push({ ...(recovery ?? { saved }), ...(bare.length > 0 && { pods: bare }) });
    }
    await placeRecoveries(api, recoveries, signal);
  }

  /** A plan that drains a node keeps the disruption budgets, so these pods are the first of that drain. */
  async #evict(api: KubernetesApi, pods: readonly Pod[]): Promise<void> {
    const run = this.#run;
    const hosts = run.castle.nodes.filter(({ name }) => pods.some(({ spec }) => spec.nodeName === name));
    for (const { name } of selectAffected(hosts, this.#effects, "drain")) {
      try {
        await drainNode(run, api, name, { isLeaving: true, only: pods.map(formatId) });
      } finally {
        await uncordonNode(api, name, AbortSignal.timeout(CLEANUP_TIMEOUT_MS)).catch(ignoreFailure);
      }
    }
  }

  /** @param isLost the volumes are about to be lost, and then get these snapshots */
  async record(
    api: KubernetesApi,
    saved: readonly SavedVolume[],
    { isLost }: { readonly isLost: boolean },
  ): Promise<void> {
    const { signal } = this.#run;
    await withApiRetry(this.#run, async () => {
      for (const hold of await listRecoveries(api, signal)) {
        const found = saved.find(({ claim }) => claim === formatClaim(hold.claim));
        if (found === undefined) continue;
        const { claim: _, ...save } = found;
        const { saved: definition, pods } = hold.recovery;
        const recovery = isLost ? { saved: definition, pods, isLost, save } : { ...hold.recovery, save };
        await updateRecovery(api, { ...hold, recovery }, signal);
      }
    });
  }

  /**
   * Lets the pods start again whose volumes the command has not touched. Best effort, also after an interruption.
   * @param claims by default all
   */
  async release(claims = this.claims): Promise<void> {
    if (!claims.some((claim) => this.#own.has(claim))) return;
    const run = { ...this.#run, signal: AbortSignal.timeout(CLEANUP_TIMEOUT_MS) };
    const releasing = async () => {
      const held = await withClusterApi(run, async (api) => {
        const untouched = await this.#listUntouched(api, run.signal);
        const chosen = untouched.filter(({ claim }) => claims.includes(formatClaim(claim)));
        await releaseHolds(api, chosen, run.signal, () => createBarePods({ ...run, api }, chosen));
        return listRecoveries(api, run.signal);
      });
      for (const claim of claims.filter((one) => held.every((hold) => formatClaim(hold.claim) !== one))) {
        this.#own.delete(claim);
        this.released.add(claim);
      }
    };
    await Promise.allSettled([releasing()]);
  }

  async #listUntouched(api: KubernetesApi, signal: AbortSignal): Promise<readonly RecoveryHold[]> {
    const nodes = new Set((await list(api, Nodes, { signal })).map(({ metadata }) => metadata.name));
    const removed = selectAffected(this.#run.castle.nodes, this.#effects, "drain").flatMap(({ name }) =>
      nodes.has(name) ? [] : name,
    );
    return (await listRecoveries(api, signal)).filter(({ claim, recovery }) => {
      const node = this.#own.get(formatClaim(claim));
      const isIntact = node === undefined ? removed.length === 0 : !removed.includes(node);
      return this.#own.has(formatClaim(claim)) && isIntact && recovery.snapshot === undefined;
    });
  }
}

function usesClaim({ metadata, spec }: Pod, { claim }: SavedClaim): boolean {
  return (
    metadata.namespace === claim.metadata.namespace && listClaimNames(spec).includes(claim.metadata.name)
  );
}

async function listUsers({ api, signal }: VolumeAccess, definitions: readonly SavedClaim[]): Promise<Pod[]> {
  return (await list(api, Pods, { fieldSelector: UNFINISHED, signal })).filter(
    (pod) => !(TEMPORARY_LABEL in pod.metadata.labels) && definitions.some((saved) => usesClaim(pod, saved)),
  );
}
