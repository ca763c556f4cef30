import type { CastleContext } from "../../context/context.ts";
import { collectProblems } from "../../hypervisor/preflight.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { type Effect, hasEffect, isDestructive, selectAffected } from "../../infrastructure/effects.ts";
import { findExtraDisks, listAdoptedDisks } from "../../infrastructure/data-disks.ts";
import type { ChangePlan } from "../../plan/change-plan.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { getAt } from "../../../spec/config-tree.ts";
import { hasUnknownLabels, isBelow, isLostWith } from "../../volumes/locations.ts";
import type { LocatedVolume } from "../../../formats/home/volume-record.ts";
import type { HostFolder } from "../../volumes/host-folders.ts";
import { DISK_PATH } from "../../../formats/cluster/data-disk.ts";
import { type DiskLayout, listSurvivingMounts, losesKeys, readLayouts } from "./disk-layout.ts";
import type { KeptFolders } from "../save/examine-folders.ts";
import { type Inventory, type InventoryResult, queryInventory } from "./inventory.ts";
import { isGoneWith, listEmptied } from "./lost-claims.ts";
import type { ChangeReview } from "../../plan/change-review.ts";
import { mergeVolumeLists, recallVolumes } from "./volume-record.ts";

interface Erasure {
  /** The nodes that lose the data on their system disks. */
  readonly erased: readonly string[];
  /** For each affected node with adopted disks, the folders that are known to be on those. */
  readonly mounts: Promise<ReadonlyMap<string, readonly string[]>>;
  readonly listing: Promise<InventoryResult>;
}

export interface Losses extends ChangeReview, InventoryResult {
  /** The lost volumes of claims, except for those on castle's data disks. */
  readonly volumes: readonly LocatedVolume[];
  readonly folders: readonly HostFolder[];
  readonly kept: KeptFolders;
  /** The claims whose volumes are newer than the backup that the plan restores. */
  readonly newer: readonly string[];
}

/** The volumes and disks that a plan's wipes and deletions destroy. */
export async function findLosses(
  context: CastleContext,
  run: CastleRun | undefined,
  plan: ChangePlan,
): Promise<Losses> {
  const { castle } = run ?? context;
  const effects = plan.effects.filter(isDestructive);
  const deleted = plan.doomed ?? selectAffected(castle.nodes, effects, "delete-machine");
  // An adopted machine may have another name than its node.
  const gone = deleted.map((machine) => castle.nodes.find(({ vmid }) => vmid === machine.vmid) ?? machine);
  const erased = [...gone, ...selectAffected(castle.nodes, effects, "EPHEMERAL")].map(({ name }) => name);
  const findLoss = (node: CastleNode) => {
    if (gone.includes(node)) return "machine";
    return selectAffected([node], effects, "STATE").length > 0 ? "STATE" : undefined;
  };
  const adopted = await listNodesWithAdoptedDisks(run, plan, erased);
  const listing = queryInventory(erased.length > 0 || changesClaims(castle, plan) ? run : undefined);
  const layouts = readLayouts(
    castle,
    run,
    castle.nodes.filter((node) => findLoss(node) !== undefined || adopted.includes(node)),
  );
  const mounts = layouts.then(
    (all) =>
      new Map(
        all
          .filter(({ node }) => adopted.includes(node))
          .map((one) => [one.node.name, listSurvivingMounts(castle, one, findLoss(one.node))]),
      ),
  );
  const disks =
    run === undefined || deleted.length === 0 ? Promise.resolve([]) : findExtraDisks(run, deleted);
  const [{ inventory, problem }, kept, volumes, orphans, locked, refusals] = await Promise.all([
    listing,
    mounts.then((known) => listKeptFolders(erased, known, gone)),
    findLostVolumes(context, run, plan, { erased, mounts, listing }),
    listing.then((listed) => findOrphanedVolumes(context, run, plan, listed.inventory)),
    layouts.then((all) => findLockedVolumes(all, findLoss)),
    collectProblems(() => disks),
  ]);
  const folders = selectLostFolders(inventory, kept);
  const keptDisks = new Set(
    plan.effects.flatMap((effect) => (effect.kind === "keep-disk" ? effect.disk : [])),
  );
  const lostDisks = (refusals.length > 0 ? [] : await disks)
    .filter(({ volume }) => !keptDisks.has(volume))
    .map(({ volume, ...place }): Effect => ({ kind: "delete-disk", disk: volume, ...place }));
  return {
    effects: [
      ...volumes.effects,
      ...orphans.effects,
      ...locked.effects,
      ...lostDisks,
      ...folders.map(toFolderLoss),
    ],
    notes: [...volumes.notes, ...orphans.notes, ...locked.notes],
    volumes: volumes.volumes,
    inventory,
    problem,
    folders,
    kept,
    newer: orphans.newer,
    refusals,
  };
}

/** Whether the plan overwrites or removes claims of a cluster that may be running. */
function changesClaims(castle: CastleRun["castle"], { effects, backupVolumes }: ChangePlan): boolean {
  const restoresInPlace =
    backupVolumes !== undefined && listEmptied(castle, effects).length < castle.nodes.length;
  return restoresInPlace || hasEffect(effects, "overwrite-volume", "orphan-volume");
}

/** Those whose disks survive the loss of the system disk, or are deleted without it. */
async function listNodesWithAdoptedDisks(
  run: CastleRun | undefined,
  { effects }: ChangePlan,
  erased: readonly string[],
): Promise<readonly CastleNode[]> {
  if (run === undefined) return [];
  const { nodes } = run.castle;
  const others = [
    ...selectAffected(nodes, effects, "EPHEMERAL"),
    ...selectAffected(nodes, effects, "delete-data-disk").filter(({ name }) => !erased.includes(name)),
  ];
  const disks = (await listAdoptedDisks(run, others).catch(ignoreFailure)) ?? [];
  return [
    ...selectAffected(nodes, effects, "keep-disk"),
    ...others.filter(({ name }) => disks.some(({ node }) => node === name)),
  ];
}

async function findLostVolumes(
  context: CastleContext,
  run: CastleRun | undefined,
  { effects, backupVolumes }: ChangePlan,
  { erased, mounts, listing }: Erasure,
): Promise<Pick<Losses, "effects" | "notes" | "volumes">> {
  const { nodes } = (run ?? context).castle;
  const isTotal = hasEffect(effects, "delete-etcd") || nodes.every(({ name }) => erased.includes(name));
  const emptied = effects.flatMap((effect) => (effect.kind === "delete-data-disk" ? effect.node : []));
  if (erased.length + emptied.length === 0) return { effects: [], notes: [], volumes: [] };
  const { inventory, problem } = await listing;
  const live = inventory?.volumes;
  const lists = live === undefined ? await recallVolumes(context, backupVolumes) : [];
  const located = (live ?? mergeVolumeLists(lists)).map((volume) => omitUnknownCopies(volume, nodes));
  const { volumes, notes } = selectLost(located, await mounts, { erased, emptied, isTotal });
  const lost = volumes.map(({ claim, volume }): Effect => ({ kind: "lose-volume", claim, volume }));
  const unlocated = isTotal
    ? []
    : volumes.flatMap((one) => (one.copies?.length === 1 && !hasUnknownLabels(one, erased) ? [] : one.claim));
  if (unlocated.length > 0)
    notes.push(`It is unknown which nodes have the data of ${unlocated.join(", ")}, so it counts as lost.`);
  const onNodes = volumes.filter(({ place, claim }) => place === "nodes" && claim !== "unclaimed");
  if (live !== undefined) return { effects: lost, notes, volumes: onNodes };
  const origin =
    lists.length === 0
      ? "and no record or backup lists the persistent volumes, so they are unknown"
      : `so the persistent volumes are those in ${lists.map(({ source, at }) => `the ${source} of ${at}`).join(" and ")}`;
  return {
    effects: [...lost, { kind: "lose-unknown-volumes" }],
    notes: [`${problem}, ${origin}.`, ...notes],
    volumes: onNodes,
  };
}

/** A wipe leaves the user volumes below /var/mnt, and a data disk also outlives its machine. */
function listKeptFolders(
  erased: readonly string[],
  mounts: Awaited<Erasure["mounts"]>,
  deleted: readonly { readonly name: string }[],
): KeptFolders {
  const listKept = (node: string) => [
    deleted.some(({ name }) => name === node) ? DISK_PATH : "/var/mnt",
    ...(mounts.get(node) ?? []),
  ];
  return new Map(erased.map((node) => [node, listKept(node)]));
}

function selectLostFolders(inventory: Inventory | undefined, kept: KeptFolders): readonly HostFolder[] {
  return (inventory?.folders ?? []).filter((folder) =>
    [...kept].some(([node, paths]) => node === (folder.node ?? node) && !isBelow(folder, paths)),
  );
}

function toFolderLoss({ workload, node, path }: HostFolder): Effect {
  return { kind: "lose-folder", name: workload, folder: path, ...(node !== undefined && { node }) };
}

/** Completes "Its data stays". For example, Mayastor deletes every volume that the restored etcd lacks. */
function describeDeletion({ effects, mayDeleteOrphans }: ChangePlan): string {
  if (hasEffect(effects, "lose-unknown-volumes")) return " unless its storage system deletes it";
  return mayDeleteOrphans === true ? " unless Longhorn deletes it as an orphan" : "";
}

/** The volumes on the nodes that are newer than the backup to which a restore takes etcd back. */
async function findOrphanedVolumes(
  context: CastleContext,
  run: CastleRun | undefined,
  plan: ChangePlan,
  inventory: Inventory | undefined,
): Promise<Pick<Losses, "effects" | "notes" | "newer">> {
  const { effects, backupVolumes } = plan;
  if (backupVolumes === undefined) return { effects: [], notes: [], newer: [] };
  const { castle } = run ?? context;
  const emptied = listEmptied(castle, effects);
  const isTotal = emptied.length === castle.nodes.length;
  const live = inventory?.volumes;
  const lists = live === undefined ? await recallVolumes(context) : [];
  const isInBackup = ({ claim, volume }: LocatedVolume) =>
    backupVolumes.volumes.some(
      (one) => one.claim === claim && (one.volume ?? volume) === (volume ?? one.volume),
    );
  const newer = (live ?? mergeVolumeLists(lists.filter(({ at }) => at > backupVolumes.at))).filter(
    (one) => one.place === "nodes" && one.claim !== "unclaimed" && !isInBackup(one),
  );
  const isDeleted = ({ volume }: LocatedVolume) =>
    effects.some((one) => one.kind === "lose-volume" && one.volume === volume);
  const orphans = newer.filter((one) => !isTotal && !isGoneWith(one, emptied) && !isDeleted(one));
  return {
    newer: newer.map(({ claim }) => claim),
    effects: orphans.map(({ claim, volume }) => ({ kind: "orphan-volume", claim, volume })),
    notes: [
      ...orphans.map(({ claim, path, copies }) => {
        const place = `${path === undefined ? "" : ` in ${path}`} on ${copies?.flat().join(", ") ?? "the nodes"}`;
        const unless = path === undefined ? describeDeletion(plan) : "";
        return `The volume of ${claim} is newer than the backup. Its data stays${place}${unless}, but a new claim may get an empty volume.`;
      }),
      ...newer
        .filter((one) => !orphans.includes(one))
        .map(({ claim }) => `The volume of ${claim} is newer than the backup, so its data does not return.`),
      ...(live === undefined && !isTotal
        ? ["The Kubernetes API cannot be asked, so there may be newer volumes that castle does not know of."]
        : []),
    ],
  };
}

/** @param emptied the nodes whose data disks are deleted @param isTotal the PersistentVolume objects are lost too */
function selectLost(
  all: readonly LocatedVolume[],
  mounts: Awaited<Erasure["mounts"]>,
  { erased, emptied, isTotal }: { erased: readonly string[]; emptied: readonly string[]; isTotal: boolean },
) {
  const isOnDisk = (volume: LocatedVolume, node: string) => isBelow(volume, mounts.get(node) ?? []);
  const affected = all.filter((volume) => {
    if (volume.place !== "nodes") return volume.place === "data-disk" && isLostWith(volume, emptied);
    return isTotal || isLostWith(volume, [...erased, ...emptied.filter((node) => isOnDisk(volume, node))]);
  });
  const keeping = erased.filter((node) => mounts.has(node));
  const nearby = affected.filter((volume) => volume.place === "nodes" && isLostWith(volume, keeping));
  const surviving = nearby.filter(
    (volume) =>
      !isLostWith(
        volume,
        erased.filter((node) => !isOnDisk(volume, node)),
      ),
  );
  // A provisioner gives the claim of a new cluster a new folder, unless castle has saved the claim.
  const unbound = surviving.filter(({ isProvisioned }) => isTotal && isProvisioned === true);
  const kept = surviving.filter((volume) => !unbound.includes(volume));
  const sentences = [
    [kept, "stays on a data disk that is kept"],
    [
      unbound,
      "stays on a data disk that is kept, but a new claim may get another folder, so it counts as lost",
    ],
    [
      nearby.filter(({ path }) => path === undefined),
      "may be on a data disk that is kept; castle cannot tell, so it counts as lost",
    ],
  ] as const;
  return {
    volumes: affected.filter((volume) => !kept.includes(volume)),
    notes: sentences
      .filter(([volumes]) => volumes.length > 0)
      .map(([volumes, fate]) => `The data of ${volumes.map(({ claim }) => claim).join(", ")} ${fate}.`),
  };
}

/** A copy does not survive on a node that has left the cluster. */
function omitUnknownCopies(volume: LocatedVolume, nodes: readonly CastleNode[]): LocatedVolume {
  if (volume.place !== "nodes") return volume;
  const copies = (volume.copies ?? [])
    .map((group) => group.filter((name) => nodes.some((node) => node.name === name)))
    .filter((group) => group.length > 0);
  return { ...volume, copies: copies.length === 0 ? undefined : copies };
}

function findLockedVolumes(
  layouts: readonly DiskLayout[],
  findLoss: (node: CastleNode) => "STATE" | "machine" | undefined,
): Omit<ChangeReview, "refusals"> {
  const effects = layouts.flatMap(({ node, documents }) => {
    const lost = findLoss(node);
    const locked = documents.filter((document) => lost !== undefined && losesKeys(document, lost));
    const names = new Set(locked.map((document) => String(getAt(document, "name"))));
    return [...names].map((volume): Effect => ({ kind: "lose-user-volume", node: node.name, volume }));
  });
  const unread = layouts
    .flatMap(({ node, isLive }) => (isLive || findLoss(node) === undefined ? [] : node.name))
    .join(", ");
  const note = `The configuration of ${unread} could not be read, so only the volumes with lockToState in castle.yaml are known.`;
  return { effects, notes: unread === "" ? [] : [note] };
}
