import type { HeldVolume } from "../../../formats/backup/contents.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Consumer } from "../../volumes/consumers.ts";
import type { Disk } from "../../volumes/inventory.ts";
import {
  type Area,
  type Claim,
  parseClaim,
  type VolumeLocation,
} from "../../../manifests/platform/storage/layout.ts";
import { isSameClaim } from "../../volumes/names.ts";
import { selectByClaim } from "../../volumes/persistent-volumes.ts";
import { damagedError } from "../../../clients/etcd/integrity.ts";

/** What a restore does with one volume of a backup, and on which node. */
export interface VolumeRestore extends VolumeLocation {
  readonly source: HeldVolume;
  /** `restored`: no disk has data of the claim. Otherwise that data is `kept` or `replaced`. */
  readonly action: "restored" | "kept" | "replaced";
}

export interface RestoreTargets {
  /** All data disks: one that is left out might hold newer data. */
  readonly disks: readonly Disk[];
  readonly bindings: readonly VolumeLocation[];
  readonly consumers: readonly Pick<Consumer, "claim" | "pod">[];
}

/** @throws CastleError backup/damaged */
export function parseHeldClaim({ claim }: Pick<HeldVolume, "claim">): Claim {
  const parsed = parseClaim(claim);
  if (parsed !== undefined) return parsed;
  throw damagedError(`The backup lists ${JSON.stringify(claim)}, which is not the name of a claim`);
}

/**
 * A volume goes where its data is, else to the other volumes of its pod, else to its former node. The volumes of a node
 * that is gone stay together.
 * @throws CastleError volume/duplicate, backup/damaged
 */
export function placeVolumes(
  held: readonly HeldVolume[],
  targets: RestoreTargets,
  overwrite: boolean,
): readonly VolumeRestore[] {
  const { disks, bindings } = targets;
  const plan: VolumeRestore[] = [];
  for (const source of held) {
    const claim = parseHeldClaim(source);
    const data = findData(disks, source);
    if (data !== undefined) {
      plan.push({ source, claim, node: data.node, action: overwrite ? "replaced" : "kept" });
      continue;
    }
    const preferred = [
      ...findNeighbors(claim, targets, plan),
      ...selectByClaim(bindings, claim),
      source,
      ...plan.filter((other) => other.action === "restored" && other.source.node === source.node),
    ].find(({ node }) => disks.some((disk) => disk.node === node));
    plan.push({
      source,
      claim,
      node: (preferred ?? findEmptiest(disks, held, plan)).node,
      action: "restored",
    });
  }
  return plan;
}

/** After a kill between the two renames of a move or restore, the newest data is in `replaced`. */
function findData(disks: readonly Disk[], source: HeldVolume): VolumeLocation | undefined {
  const list = (area: Area) => disks.flatMap((disk) => selectByClaim(disk[area], parseHeldClaim(source)));
  const copies = list("volumes").length > 0 ? list("volumes") : list("replaced");
  if (copies.length <= 1) return copies[0];
  throw new CastleError("volume/duplicate", {
    message: `${source.claim} has data on ${copies.map(({ node }) => node).join(" and on ")}`,
    hint: `compare the copies with castle volumes, delete the wrong one (castle volumes delete ${source.claim} --node NODE), then run the same command again`,
  });
}

function findNeighbors(claim: Claim, { consumers, disks }: RestoreTargets, plan: readonly VolumeLocation[]) {
  const pods = new Set(consumers.filter((one) => isSameClaim(one.claim, claim)).map(({ pod }) => pod));
  const placed = [...disks.flatMap(({ volumes }) => volumes), ...plan];
  return consumers
    .filter((one) => one.claim.namespace === claim.namespace && pods.has(one.pod))
    .flatMap((one) => selectByClaim(placed, one.claim));
}

/** The disk with the most room after the volumes that are still to come. */
function findEmptiest(
  disks: readonly Disk[],
  held: readonly HeldVolume[],
  plan: readonly VolumeRestore[],
): Disk {
  const coming = held.filter((source) => findData(disks, source) === undefined);
  const findNode = (source: HeldVolume) =>
    (plan.find((other) => other.source.node === source.node) ?? source).node;
  const computeRoom = ({ node, freeBytes }: Disk) =>
    freeBytes - sumBytes(coming.filter((source) => findNode(source) === node));
  return disks.reduce((best, disk) => (computeRoom(disk) > computeRoom(best) ? disk : best));
}

export function sumBytes(volumes: readonly Pick<HeldVolume, "bytes">[]): number {
  return volumes.reduce((sum, { bytes }) => sum + bytes, 0);
}
