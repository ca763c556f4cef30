import { CastleError } from "../../support/errors/castle-error.ts";
import type { Disk } from "./inventory.ts";
import { type Area, formatClaim, type VolumeLocation } from "../../manifests/platform/storage/layout.ts";
import { selectByClaim } from "./persistent-volumes.ts";

export interface Adoption {
  /** Data that needs a PersistentVolume, or whose volume names another node. */
  readonly unbound: readonly VolumeLocation[];
  readonly warnings: readonly { readonly message: string; readonly hint: string }[];
}

/**
 * Compares the folders on all data disks with the PersistentVolumes. A volume without a folder stays, and an unfinished
 * restore or move gets one, so that the claim's pods wait instead of starting empty.
 * @throws CastleError volume/duplicate
 */
export function planAdoption(
  disks: readonly Pick<Disk, Area>[],
  volumes: readonly VolumeLocation[],
): Adoption {
  const list = (area: Area) => disks.flatMap((disk) => disk[area]);
  const [complete, unfinished] = [list("volumes"), [...list("replaced"), ...list("incoming")]];
  const claims = new Map(
    [...complete, ...unfinished, ...volumes].map(({ claim }) => [formatClaim(claim), claim]),
  );
  const unbound: VolumeLocation[] = [];
  const warnings: Adoption["warnings"][number][] = [];
  for (const [name, claim] of claims) {
    const copies = selectByClaim(complete, claim);
    const bound = selectByClaim(volumes, claim);
    const used = bound.length === 1 ? copies.find(({ node }) => node === bound[0]?.node) : undefined;
    if (copies.length === 0) {
      const [partial] = selectByClaim(unfinished, claim);
      if (partial !== undefined && bound.length === 0) unbound.push(partial);
      warnings.push(describeMissing(name, partial !== undefined));
    } else if (copies.length > 1) {
      const message = `${name} has data on ${copies.map(({ node }) => node).join(" and on ")}`;
      const hint = `castle volumes lists the copies; castle volumes delete ${name} --node NODE deletes the wrong one`;
      if (used === undefined) throw new CastleError("volume/duplicate", { message, hint });
      warnings.push({ message: `${message}; its claim uses the copy on ${used.node}`, hint });
    } else if (used === undefined) unbound.push(...copies);
  }
  return { unbound, warnings };
}

function describeMissing(name: string, isUnfinished: boolean) {
  return isUnfinished
    ? {
        message: `A restore or move of ${name} is unfinished, so its pods cannot start`,
        hint: "run that castle volumes restore or castle volumes move again",
      }
    : {
        message: `No data disk holds ${name}, so its pods cannot start`,
        hint: `castle volumes restore ${name} restores it from a backup; to start empty, run castle volumes delete ${name}`,
      };
}
