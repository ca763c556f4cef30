import { groupBy } from "es-toolkit";
import type { HeldVolume } from "../../../formats/backup/contents.ts";
import { listUserDisks } from "../../../cluster/backup/restore/claim-folders.ts";
import type { LocatedVolume } from "../../../formats/home/volume-record.ts";
import { STORAGE_CLASS } from "../../../manifests/platform/storage/layout.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { sumDisks } from "../../../spec/edit/other-hardware.ts";
import { listStorageNodes, listWorkloadNodes } from "../../../spec/workload-nodes.ts";
import { GIB } from "../../../support/units.ts";
import type { VolumeLayout } from "../empty-claims.ts";

/** Where a claim of the backup has its volume in the restored cluster. */
export interface ClaimPlace {
  readonly volume: LocatedVolume;
  readonly copy: HeldVolume | undefined;
  /** The node that had its data, or used it. */
  readonly former: string | undefined;
  /** Only one node can mount its volume. */
  readonly isLocal: boolean;
  /** It is on a data disk of the class castle afterward. */
  readonly isOwn: boolean;
  /** The class of its new volume, if the owner has mapped it. */
  readonly mapped: string | undefined;
  /** It cannot stay on its former node, or its affinity no longer selects that node. */
  readonly moves: boolean;
  /** Undefined: its storage system chooses, or it moves and no node can take it. */
  readonly node: string | undefined;
}

/** Holes and hard links take no space. */
export function measure(places: readonly ClaimPlace[]): number {
  return places.reduce((sum, { copy }) => sum + Math.min(copy?.bytes ?? 0, copy?.diskBytes ?? Infinity), 0);
}

/** In bytes. For a physical machine or a container, only an estimate. */
export function getCapacity(node: CastleNode, isOwn: boolean): number {
  return GIB * (isOwn ? (node.storage?.size ?? 0) : sumDisks(node));
}

interface Choices {
  /** The new class by claim or former class. */
  readonly classes: ReadonlyMap<string, string>;
  /** The claims whose data is left out. They get no place, but keep their folders for a later restore. */
  readonly omitted: readonly string[];
  /** The nodes that keep their names in another zone. */
  readonly rezoned: readonly string[];
}

/** The claims of a node that is gone stay together if they can, because one pod may need several. */
export function placeClaims(
  castle: Castle,
  { volumes, folders }: VolumeLayout,
  held: readonly HeldVolume[],
  { classes, omitted, rezoned }: Choices,
): readonly ClaimPlace[] {
  const [disks, working] = [listStorageNodes(castle), listWorkloadNodes(castle)];
  // A base backup also covers the claims with a database's WAL and its replicas.
  const backedUp = new Set(held.flatMap(({ claim, covers = [] }) => [claim, ...covers]));
  const isOmitted = ({ claim }: LocatedVolume) => omitted.includes(claim);
  const all = volumes
    .filter(({ claim, volume }) => claim !== "unclaimed" && folders.get(volume)?.isReleased !== true)
    .map((volume): ClaimPlace => {
      const copy = held.find(({ claim }) => claim === volume.claim);
      const wasOwn = volume.place === "data-disk";
      const { mapped, isOwn, isLocal } = classify(volume, folders, isOmitted(volume) ? new Map() : classes);
      const hosts = [
        copy?.node ?? [],
        ...(isLocal && mapped === undefined ? (volume.copies?.flat() ?? []) : []),
      ].flat();
      const node = hosts.find((host) => (isOwn ? disks : castle.nodes).some(({ name }) => name === host));
      // Without a backup, a claim of the class castle waits for castle volumes restore or delete.
      const mayMove = wasOwn && isOwn ? backedUp.has(volume.claim) : hosts.length > 0 || isOwn;
      const isByZone = volume.path !== undefined && volume.comparedNodes !== undefined;
      const moves = isLocal && (node === undefined ? mayMove : isByZone && rezoned.includes(node));
      return {
        volume,
        copy,
        former: node ?? hosts[0],
        isLocal,
        isOwn,
        mapped,
        moves,
        node: isLocal ? node : undefined,
      };
    });
  const found = all.filter(({ volume }) => !isOmitted(volume));
  const reserved = all.filter(({ volume }) => isOmitted(volume));
  const placed = found.filter(({ moves, node }) => !moves || node !== undefined);
  const groups = groupBy(
    found.filter((one) => !placed.includes(one)),
    ({ former = "" }) => former,
  );
  for (const group of Object.values(groups).toSorted((one, other) => measure(other) - measure(one))) {
    const needsDisk = group.some(({ isOwn }) => isOwn);
    const computeRoom = (node: CastleNode) =>
      getCapacity(node, needsDisk) -
      measure(placed.filter((one) => one.node === node.name && one.isOwn === needsDisk));
    const ranked = castle.nodes.toSorted((one, other) => computeRoom(other) - computeRoom(one));
    const canTake = (node: CastleNode, place: ClaimPlace) =>
      place.isOwn
        ? disks.includes(node)
        : working.includes(node) && hasFolderFor(castle, node, place, [...placed, ...reserved]);
    const common = ranked.find((node) => group.every((place) => canTake(node, place)));
    placed.push(
      ...group.map((place) => ({
        ...place,
        node: (common ?? ranked.find((node) => canTake(node, place)))?.name,
      })),
    );
  }
  return placed;
}

function classify(
  volume: LocatedVolume,
  folders: VolumeLayout["folders"],
  classes: ReadonlyMap<string, string>,
) {
  const wasOwn = volume.place === "data-disk";
  const chosen = classes.get(volume.claim) ?? classes.get(volume.storageClass ?? "");
  const mapped = wasOwn && chosen === STORAGE_CLASS ? undefined : chosen;
  const isOwn = mapped === undefined ? wasOwn : mapped === STORAGE_CLASS;
  const isPinned = volume.path !== undefined || folders.get(volume.volume)?.hasAffinity === true;
  return { mapped, isOwn, isLocal: isOwn || (mapped === undefined && volume.place === "nodes" && isPinned) };
}

/** A folder keeps its path. So the node needs its disk, and must not have another node's volume there, which has other data. */
function hasFolderFor(
  castle: Castle,
  { name }: CastleNode,
  { volume, copy }: ClaimPlace,
  placed: readonly ClaimPlace[],
): boolean {
  const { path } = volume;
  if (path === undefined) return true;
  const disk = copy?.source?.mountPoint ?? "/var";
  const overlaps = (other: string) =>
    `${other}/`.startsWith(`${path}/`) || `${path}/`.startsWith(`${other}/`);
  return (
    ["/", "/var", ...listUserDisks(castle, name)].includes(disk) &&
    !placed.some(
      (one) => one.node === name && !one.isOwn && one.volume.path !== undefined && overlaps(one.volume.path),
    )
  );
}
