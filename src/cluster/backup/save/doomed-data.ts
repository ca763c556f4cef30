import type { Effect, OrphanedFolder, SavedVolume } from "../../infrastructure/effects.ts";
import type { HostFolder } from "../../volumes/host-folders.ts";
import type { LocatedVolume } from "../../../formats/home/volume-record.ts";
import type { ChangePlan } from "../../plan/change-plan.ts";
import type { KeptFolders } from "./examine-folders.ts";
import type { InventoryResult } from "../loss/inventory.ts";
import type { Losses } from "../loss/losses.ts";
import type { Obstacle, Unsaved } from "./not-saved.ts";
import type { SystemDiskState } from "../loss/system-disks.ts";

/** What a plan destroys on the way to something else. */
export interface DoomedData extends InventoryResult {
  readonly plan: ChangePlan;
  /** The nodes that lose their system disks. */
  readonly erased: readonly string[];
  readonly kept: KeptFolders;
  readonly lost: readonly LocatedVolume[];
  readonly overwritten: readonly string[];
  /** The PersistentVolumes that a restore leaves without their claims. */
  readonly orphaned: readonly string[];
  readonly folders: readonly HostFolder[];
}

export interface SaveFindings {
  /** Those that castle can save. */
  readonly readable: readonly Pick<LocatedVolume, "claim" | "volume">[];
  /** Those that an interrupted command has saved, and that no pod has used since. */
  readonly saved: readonly SavedVolume[];
  readonly unsaved: readonly Unsaved[];
  /** The orphaned folders that castle can save. */
  readonly orphans?: readonly OrphanedFolder[];
}

export const NOTHING_TO_SAVE: SaveFindings = { readable: [], saved: [], unsaved: [] };

/** Undefined if the plan can destroy no data, or only what the owner deletes by name. */
export function listDoomedData(plan: ChangePlan, losses: Losses): DoomedData | undefined {
  if (plan.deletesVolumes === true) return undefined;
  const { kept, volumes: lost, inventory, problem } = losses;
  const erased = [...kept.keys()];
  const overwritten = plan.effects.flatMap(nameOverwritten);
  const folders = losses.folders.filter(({ isExcluded }) => !isExcluded);
  const orphaned = [...plan.effects, ...losses.effects].flatMap((one) =>
    one.kind === "orphan-volume" ? (one.volume ?? []) : [],
  );
  if ([erased, lost, overwritten, orphaned].flat().length === 0) return undefined;
  return { plan, erased, kept, lost, overwritten, orphaned, folders, inventory, problem };
}

function nameOverwritten(effect: Effect): readonly string[] {
  const isWhole = effect.kind === "overwrite-volume" && effect.folder === undefined;
  return isWhole && effect.isRetained !== true ? [effect.claim] : [];
}

/** The nodes on which the doomed data of a volume may still be. */
export function listHolders(
  { copies }: Pick<LocatedVolume, "copies">,
  erased: readonly string[],
  disks: ReadonlyMap<string, SystemDiskState>,
): readonly string[] {
  const all = copies?.flat() ?? [...new Set([...disks.keys(), ...erased])];
  const affected = all.filter((node) => erased.includes(node));
  const isPresent = (node: string) => (disks.has(node) ? disks.get(node) !== "gone" : erased.includes(node));
  return (affected.length > 0 ? affected : all).filter(isPresent);
}

/** For nodes that run no pods. */
export function explainSilence(
  nodes: readonly string[],
  disks: ReadonlyMap<string, SystemDiskState>,
): Obstacle | undefined {
  const off = nodes.filter((node) => disks.get(node) === "off");
  if (off.length === 0) return undefined;
  return {
    reason: `${off.join(", ")} ${off.length === 1 ? "is" : "are"} switched off`,
    hint: "run castle start",
  };
}
