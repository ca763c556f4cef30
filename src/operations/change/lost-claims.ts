import { ignoreFailure } from "../../errors/failure.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { Nodes } from "../../kubernetes/model/core.ts";
import { isReady } from "../../kubernetes/model/meta.ts";
import { findOwner, listClaimNames, Pods, UNFINISHED } from "../../kubernetes/model/pod.ts";
import { list, remove } from "../../kubernetes/model/read.ts";
import { readProtection } from "../../lifecycle/backup/protection.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { type Effect, hasEffect, selectAffected } from "../../lifecycle/effects.ts";
import {
  type ClusterAccess,
  queryRunningCluster,
  requireApi,
  withApiRetry,
  withClusterAccess,
} from "../../lifecycle/infrastructure/cluster-access.ts";
import { INSTANCE } from "../../volumes/claims/base-backup.ts";
import { findCopy } from "../../volumes/claims/copies.ts";
import { nameSaved, readDefinitions } from "../../volumes/claims/definitions.ts";
import { listRecoveries, placeRecoveries, type RecoveryHold } from "../../volumes/holds.ts";
import { formatClaim } from "../../volumes/layout.ts";
import { locateVolumes } from "../../volumes/locations.ts";
import { isSameClaim } from "../../volumes/names.ts";
import { type SurveyedClaim, surveyClaims } from "../../volumes/selection.ts";
/** Keeps the pods of selected claims from starting without data on nodes that lose their disks, or return empty. */
export class LostClaims {
  readonly #run: CastleRun;
  /** The effects for which the API did not respond. */
  readonly #deferred: Effect[] = [];
  readonly #placed: RecoveryHold[] = [];

  constructor(run: CastleRun) {
    this.#run = run;
  }

  /** @throws CastleError kubernetes/… if the API fails after it has responded */
  async hold(effects: readonly Effect[]): Promise<void> {
    const run = this.#run;
    if (listEmptied(run, effects).length === 0 || hasEffect(effects, "delete-etcd", "restore-etcd")) return;
    // All machines are new.
    if (selectAffected(run.castle.nodes, effects, "join").length === run.castle.nodes.length) return;
    const lost = await queryRunningCluster(run, (api, signal) => findLost({ ...run, signal }, api, effects));
    if (lost === undefined) this.#deferred.push(...effects);
    else if (lost.length > 0) {
      const place = ({ api }: ClusterAccess) =>
        withApiRetry(run, () => holdClaims(run, requireApi(run.castle.name, api), effects, lost));
      this.#placed.push(...(await withClusterAccess(run, place)));
    }
  }

  /** A new node is not Ready, and has no images, when the API of a stopped cluster first responds. */
  readonly holdDeferred = async (api: KubernetesApi): Promise<void> => {
    const lost = this.#deferred.length === 0 ? [] : await findLost(this.#run, api, this.#deferred);
    if (lost.length > 0) await holdClaims(this.#run, api, [], lost);
    this.#deferred.length = 0;
  };

  /** Says why pods wait after a command has failed, for example at its drain. */
  readonly explain = (error: unknown): never => {
    const names = this.#placed.map(({ claim }) => formatClaim(claim)).join(", ");
    if (names !== "")
      this.#run.report({
        type: "warning",
        message: `New pods of ${names} may be waiting until castle has checked their data`,
        hint: "finish this command, or run castle up",
      });
    throw error;
  };
}

function listEmptied({ castle }: CastleRun, effects: readonly Effect[]): readonly string[] {
  return selectAffected(castle.nodes, effects, "delete-machine", "create-machine", "join", "EPHEMERAL").map(
    ({ name }) => name,
  );
}

async function findLost(
  run: CastleRun,
  api: KubernetesApi,
  effects: readonly Effect[],
): Promise<readonly string[]> {
  const { castle, signal, store } = run;
  const nodes = listEmptied(run, effects);
  const lost = (await locateVolumes(api, signal)).filter(
    ({ place, copies = [] }) =>
      place === "nodes" && copies.some((group) => group.every((node) => nodes.includes(node))),
  );
  if (lost.length === 0) return [];
  // The schedule may select more than an outdated checkout does.
  const selections = [castle.backup?.volumes, (await readProtection(store, api, signal))?.selection].filter(
    Boolean,
  );
  const selected = (await Promise.all(selections.map((selection) => surveyClaims(api, selection, signal))))
    .flat()
    .filter(({ choice }) => choice === "included");
  const owners = new Set(
    selected.filter(({ name }) => lost.some(({ volume }) => volume === name)).map(nameOwner),
  );
  return selected.filter((one) => owners.has(nameOwner(one))).map(({ claim }) => claim);
}

/** All volumes of a database instance are checked together. */
function nameOwner({ claim, database, request }: SurveyedClaim) {
  return database === undefined ? claim : `${database}/${request.metadata.labels[INSTANCE]}`;
}

async function holdClaims(
  { recovery, signal }: CastleRun,
  api: KubernetesApi,
  effects: readonly Effect[],
  names: readonly string[],
): Promise<readonly RecoveryHold[]> {
  const earlier = await listRecoveries(api, signal);
  // Without its name, a checkout that finds no backups would let the pods start empty.
  const backup = await recovery?.openCopies().catch(ignoreFailure);
  const recoveries = (await readDefinitions(api, signal))
    .filter((one) => names.includes(nameSaved(one)))
    .map(
      (saved) =>
        earlier.find(({ claim }) => isSameClaim(claim, saved.claim.metadata))?.recovery ?? {
          saved,
          backup: findCopy(backup?.copies ?? [], saved) && backup?.location,
          isLost: true,
        },
    );
  const holds = await placeRecoveries(api, recoveries, signal);
  // No drain removes the pods of a node that is down, and a new machine with its name would start them.
  const ready = (await list(api, Nodes, { signal })).filter(isReady).map(({ metadata }) => metadata);
  const drained = selectAffected(ready, effects, "drain", "delete-machine", "EPHEMERAL");
  for (const pod of await list(api, Pods, { fieldSelector: UNFINISHED, signal })) {
    const { metadata, spec } = pod;
    const usesClaim = listClaimNames(spec).some((name) => names.includes(`${metadata.namespace}/${name}`));
    const isDrained =
      drained.some(({ name }) => name === spec.nodeName) && findOwner(pod)?.kind !== "DaemonSet";
    if (usesClaim && !isDrained) await remove(api, Pods, { ...metadata, signal });
  }
  return holds;
}
