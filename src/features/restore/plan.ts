import type { BackupContents } from "../../formats/backup/contents.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { collectProblems } from "../../cluster/hypervisor/preflight.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { affectNodes, type Effect, listWipes, type Partition } from "../../cluster/infrastructure/effects.ts";
import { readInterruptedRestore } from "../../cluster/infrastructure/ledger/unfinished.ts";
import type { ChangePlan } from "../../cluster/plan/change-plan.ts";
import { planMachineRestarts } from "../../cluster/up/effects.ts";
import { findCniChange } from "../../cluster/platform/pod-network/guard.ts";
import { readRunningConfigs } from "../../cluster/node/preconditions.ts";
import { toRestoreEffect } from "../../cluster/backup/restore/restore-effects.ts";
import { locateBackup } from "../../cluster/backup/volumes/claims/copies.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { getAt } from "../../spec/config-tree.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { listUserPatches } from "../../spec/patch-translation.ts";
import { omitRestored } from "./check-volumes.ts";
import { assertEtcdClearable } from "./clear-etcd.ts";
import { findEarlierCopy } from "./complete-backup.ts";
import { findEmptyClaims, formatEmptyClaims, listOrphanedClaims, type VolumeLayout } from "./empty-claims.ts";
import { listHeld } from "./hold-claims.ts";
import { findRunningNodes } from "./move/former-nodes.ts";
import type { Move } from "./move/plan-move.ts";
import type { VolumesToRestore } from "./restore-disks.ts";
import { openNodeClients } from "./restore-secrets.ts";
import { checkStorage, mayDeleteOrphans, type StorageSource } from "./storage/check-storage.ts";
import {
  type RestoreTargets,
  refuseUnreachable,
  type SurveyedNode,
  selectByState,
  surveyNodes,
  surveyStoppedLab,
} from "./survey-nodes.ts";
import type { Origin } from "../../formats/backup/origin.ts";
import { hasEtcdPartition, listEtcdPartitions, type Wipes } from "./wipe-partition.ts";

/** A backup that has been checked. */
export interface RestoreSource {
  readonly contents: BackupContents;
  readonly origin: Origin;
  readonly volumes: VolumesToRestore | undefined;
  readonly storage: StorageSource;
  readonly layout: VolumeLayout;
  readonly move: Move;
  readonly notes: readonly string[];
  /** The arguments of `castle restore` that repeat this restore. */
  readonly repeat: string;
}

export interface WipeFlags {
  /** The control planes that lose the whole partition with etcd's data. */
  readonly wipe?: readonly string[] | undefined;
  readonly acceptDataLoss: boolean;
}

export interface RestorePlan extends ChangePlan {
  readonly wipes: Wipes;
  readonly emptyClaims: readonly string[];
  /** The risks for storage systems that it names, and that --accept-data-loss therefore covers. */
  readonly acceptedRisks?: readonly string[];
  /** What may bring the cluster back without a restore. */
  readonly alternative?: string | undefined;
}

/** @throws CastleError command/usage */
export function assertWipesControlPlanes(castle: Castle, { wipe = [] }: WipeFlags): void {
  const names = controlPlanes(castle).map(({ name }) => name);
  const other = wipe.find((name) => !names.includes(name));
  if (other === undefined) return;
  throw new CastleError("command/usage", {
    message: `--wipe ${other}: cluster ${castle.name} has no such control plane`,
    hint: `its control planes are ${names.join(", ")}`,
  });
}

/** Finds out what a restore has to do to each node. Changes nothing. */
export async function planClusterRestore(
  run: CastleRun,
  source: RestoreSource,
  flags: WipeFlags,
): Promise<RestorePlan> {
  const clients = await openNodeClients(run, source.contents.secrets);
  try {
    const nodes = await surveyNodes(run, clients);
    const configured = selectByState(nodes, "configured");
    const wipes = new Map<string, readonly Partition[]>();
    for (const node of selectByState(nodes, "configured", "off")) {
      if (flags.wipe?.includes(node.name) !== true) continue;
      const isSeparate =
        configured.includes(node) && (await hasEtcdPartition(run, await clients.trusted(node)));
      wipes.set(node.name, listEtcdPartitions(run.castle, node, isSeparate));
    }
    const cleared = configured.filter(({ name, role }) => role === "controlplane" && !wipes.has(name));
    const storage = await checkStorage(run, clients, source.storage, { nodes, wipes });
    const [blockers, emptyClaims, interrupted, running] = await Promise.all([
      collectProblems(
        () => assertSameNetwork(run),
        ...cleared.map((node) => async () => assertEtcdClearable(run, await clients.trusted(node))),
      ),
      findEmptyClaims(run, clients, source.layout, { ...storage, nodes, wipes }).then((lost) =>
        omitRestored(lost, source.volumes),
      ),
      readInterruptedRestore(run),
      findRunningNodes(run, clients, source.move.former),
    ]);
    const alternative = interrupted === undefined ? offerStart(nodes) : undefined;
    const unreachable = selectByState(nodes, "unreachable").filter(({ role }) => role === "worker");
    const plan = buildPlan(run.castle, source, flags, { nodes, wipes });
    return {
      ...plan,
      effects: [
        ...plan.effects,
        ...running.effects,
        ...storage.effects,
        ...(await planMachineRestarts(run, selectByState(nodes, "empty"))),
      ],
      emptyClaims,
      acceptedRisks: storage.accepted,
      alternative,
      refusals: [
        ...refuseUnreachable(run, nodes),
        ...blockers,
        ...refuseInitNodes(run.castle),
        ...storage.refusals,
        ...source.move.refusals,
      ],
      notes: [
        ...(alternative === undefined ? [] : [alternative]),
        ...running.notes,
        ...source.notes,
        ...storage.notes,
        ...formatEmptyClaims(emptyClaims),
        ...unreachable.map(({ name }) => `${name} does not respond. It keeps its disks.`),
      ],
    };
  } finally {
    clients.close();
  }
}

/** A lab that is not running may have kept its disks. */
export async function planWithoutLab(
  context: CastleContext,
  source: RestoreSource,
  flags: WipeFlags,
): Promise<RestorePlan> {
  const { castle } = context;
  const nodes = await surveyStoppedLab(context);
  const wiped = selectByState(nodes, "off").filter(({ name }) => flags.wipe?.includes(name));
  const wipes = new Map(wiped.map((node) => [node.name, listEtcdPartitions(castle, node, false)]));
  const emptyClaims = omitRestored(listOrphanedClaims(source.layout, { nodes, wipes }), source.volumes);
  return {
    ...buildPlan(castle, source, flags, { nodes, wipes }),
    emptyClaims,
    refusals: source.move.refusals,
    notes: [offerStart(nodes) ?? [], source.notes, formatEmptyClaims(emptyClaims)].flat(),
  };
}

function buildPlan(
  castle: Castle,
  { contents, layout, move, volumes, storage }: RestoreSource,
  { acceptDataLoss }: WipeFlags,
  { nodes, wipes }: RestoreTargets,
): Omit<RestorePlan, "emptyClaims"> {
  const { taken } = contents.manifest;
  const kept = selectByState(nodes, "configured", "off", "unreachable");
  // Their pods wait while their volumes move, but they get no data.
  const checks = (contents.manifest.volumes?.foreign ?? []).flatMap(({ claim, excluded }): Effect[] =>
    excluded === true && listHeld({ move, volumes }).includes(claim) ? [{ kind: "check-volume", claim }] : [],
  );
  return {
    question: `restore cluster ${castle.name} to its state from ${taken}`,
    effects: [
      ...affectNodes("start", selectByState(nodes, "off")),
      ...kept.flatMap((node) =>
        node.role === "worker" ? [] : listWipes([node], wipes.get(node.name) ?? ["ETCD"]),
      ),
      ...affectNodes("restart", kept),
      ...affectNodes("create-machine", selectByState(nodes, "missing")),
      ...affectNodes("join", selectByState(nodes, "missing", "empty")),
      ...move.effects,
      ...checks,
      ...(volumes === undefined ? [] : listVolumeEffects(volumes, taken)),
    ],
    wipes,
    finishes: () => true,
    backupVolumes: { source: "backup", at: taken, volumes: layout.volumes },
    mayDeleteOrphans: mayDeleteOrphans(storage),
    refuseLoss: acceptDataLoss ? undefined : dataLossError,
  };
}

function listVolumeEffects(volumes: VolumesToRestore, taken: string): readonly Effect[] {
  const { held, archived, backup, overwrite } = volumes;
  const restores = held.flatMap((volume) => {
    const earlier = findEarlierCopy(volumes, volume.claim);
    const path = earlier === undefined ? backup : locateBackup(earlier);
    return [volume.claim, ...(volume.covers ?? [])].flatMap((claim): Effect[] => [
      { kind: overwrite ? "overwrite-volume" : "write-volume", claim },
      toRestoreEffect(claim, earlier ?? { ...volume, taken }, path, { ifEmpty: !overwrite }),
    ]);
  });
  return [...restores, ...archived.map((claim): Effect => ({ kind: "check-volume", claim }))];
}

function dataLossError(losses: string): CastleError {
  return new CastleError("backup/data-loss", {
    message: `--wipe would ${losses}. The backup has at most an earlier copy of this data`,
    hint: "restore without --wipe; or save the data with castle talosctl -- -n NODE copy PATH FOLDER, and add --accept-data-loss",
  });
}

function offerStart(nodes: readonly SurveyedNode[]): string | undefined {
  const off = selectByState(nodes, "off").filter(({ role }) => role === "controlplane");
  if (off.length === 0) return undefined;
  return `${off.map(({ name }) => name).join(", ")} ${off.length === 1 ? "is" : "are"} powered off. If that is the only problem, castle start brings the cluster back without a restore, and loses nothing.`;
}

/** The nodes keep the files of the pod network that they run. */
async function assertSameNetwork(run: CastleRun): Promise<void> {
  const change = findCniChange(run.castle, await readRunningConfigs(run));
  if (change === undefined) return;
  throw new CastleError("lifecycle/cni-change", {
    message: change.message,
    hint: "restore a backup with the current pod network; or back up your volumes, wipe all nodes with castle reset, and restore this one",
  });
}

function refuseInitNodes(castle: Castle): readonly CastleError[] {
  const readType = (node: CastleNode) =>
    listUserPatches(castle, node)
      .map(({ content }) => getAt(content, "machine.type"))
      .findLast(Boolean);
  return castle.nodes
    .filter((node) => readType(node) === "init")
    .map(
      ({ name }) =>
        new CastleError("backup/etcd-data", {
          message: `${name} has machine.type: init, so Talos would start an empty etcd there instead of the backup's`,
          hint: "remove machine.type from its patches, and run the same command again",
        }),
    );
}
