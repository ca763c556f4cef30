import { groupBy } from "es-toolkit";
import { listConsistencyNotes } from "../../cluster/backup/files/consistency.ts";
import type { BackupVolumes, HeldVolume } from "../../formats/backup/contents.ts";
import { chooseCopy, describeLoss, listUpTo } from "../../cluster/backup/files/choose-copy.ts";
import { isDeleted, readLocation } from "../../cluster/backup/files/copies.ts";
import { readAs } from "../../cluster/backup/files/origin.ts";
import { readOrigin } from "../../formats/backup/origin.ts";
import type { BackupLocation } from "../../cluster/backup/find-backups.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { formatBytes } from "../../support/format.ts";
import { listClaimsOf } from "../../cluster/backup/volumes/claims/copies.ts";
import { STORAGE_CLASS } from "../../manifests/platform/storage/layout.ts";
import { sumBytes } from "../../cluster/backup/restore/place-volumes.ts";
import { openRestoreSource } from "../../cluster/backup/restore/open-repository.ts";
import { describeMissing } from "../../cluster/backup/volumes/write-backup.ts";
import { type CompletedBackup, findEarlierCopy } from "./complete-backup.ts";
import type { ClaimPlace } from "./move/claims.ts";
import { planDatabases } from "./plan-databases.ts";
import type { VolumesToRestore } from "./restore-disks.ts";
import { GIB } from "../../support/units.ts";

export interface VolumeFlags {
  readonly overwriteVolumes: boolean;
  readonly skipVolumes: boolean;
  /** The claims whose data is not restored. */
  readonly except?: readonly string[] | undefined;
  /** Each is FROM=TO. */
  readonly mapClass?: readonly string[] | undefined;
}

interface CheckedVolumes extends VolumesToRestore {
  /** About the claims that the backup lacks, and the databases with a WAL archive. */
  readonly notes: readonly string[];
}

const SKIP_HINT = "--skip-volumes restores the objects only";

/**
 * Checks the volumes of `castle restore` before anything is wiped, and warns of what the backup lacks.
 * @returns undefined if no volume is to be restored
 * @throws CastleError volume/no-storage, backup/…
 */
export async function checkVolumes(
  context: CastleContext,
  { storage, name }: BackupLocation,
  contents: CompletedBackup,
  flags: VolumeFlags & { readonly moved: readonly ClaimPlace[] },
): Promise<CheckedVolumes | undefined> {
  const { overwriteVolumes, skipVolumes, except = [], moved } = flags;
  const { castle, report } = context;
  const path = `${storage.description}/${name}`;
  const warn = (message: string, hint: string) => report({ type: "warning", message, hint });
  warnOfOmitted(flags, path, warn);
  if (skipVolumes) return undefined;
  const { missing = [] } = contents.manifest.volumes ?? {};
  const { left, notes, ...all } = await planDatabases(contents, overwriteVolumes, context.signal);
  const held = all.held.filter(({ claim }) => !except.includes(claim)).map((one) => relocate(one, moved));
  const lacking = contents.lacking.filter(({ claim }) => !left.includes(claim) && !except.includes(claim));
  await warnOfOtherCopies(context, { storage, name }, { ...contents, lacking }, { held, archived: left });
  const volumes = {
    held,
    lacking,
    archived: left,
    notes: [...describeLacking(lacking, missing), ...notes],
    claims: [...new Set([...listClaimsOf({ held, missing }), ...left])],
    backup: path,
    overwrite: overwriteVolumes,
  };
  if (held.length === 0)
    return volumes.claims.length + volumes.notes.length === 0
      ? undefined
      : { ...volumes, repository: undefined };
  const onDisks = held.filter(({ source }) => (source?.storageClass ?? STORAGE_CLASS) === STORAGE_CLASS);
  const capacity = listStorageNodes(castle).reduce((sum, node) => sum + (node.storage?.size ?? 0) * GIB, 0);
  const size = `${name} contains ${formatBytes(sumBytes(onDisks))} of volumes`;
  if (capacity === 0 && onDisks.length > 0) {
    throw new CastleError("volume/no-storage", {
      message: `${size}, but cluster ${castle.name} has no data disks; nothing was changed`,
      hint: `add storage to castle.yaml, or choose another class: --map-class ${STORAGE_CLASS}=CLASS; ${SKIP_HINT}`,
    });
  }
  // Sparse files and hard links may still fit.
  if (sumBytes(onDisks) > capacity)
    warn(`${size}, but the data disks have ${formatBytes(capacity)}`, "increase storage.size first");
  try {
    return { ...volumes, repository: await openRestoreSource(storage, contents, held) };
  } catch (error) {
    if (!isFailure(error)) throw error;
    throw new CastleError(error.code, {
      message: `${error.message}; nothing was changed`,
      hint: [error.hint ?? [], SKIP_HINT].flat().join("; "),
      cause: error,
    });
  }
}

/** Names the copies that the owner may prefer: one from before a loss, or one of a claim that the backup has left out. */
async function warnOfOtherCopies(
  context: CastleContext,
  { storage, name }: BackupLocation,
  contents: CompletedBackup,
  { held, archived }: Pick<VolumesToRestore, "held" | "archived">,
): Promise<void> {
  const warn = (message: string, hint: string) => context.report({ type: "warning", message, hint });
  const { taken, volumes } = contents.manifest;
  const { backups, copies: all } = await readLocation({ storage, castle: context.castle.name });
  const own = backups.filter((one) => one.name === name);
  const origin = own[0]?.origin ?? readOrigin(contents);
  for (const replaced of all.filter((one) => one.backup === name && one.decision === "replaced")) {
    const { copy = replaced } = chooseCopy(all, readAs(origin), replaced) ?? {};
    const hint = `to get that one again: castle volumes restore ${copy.claim} --from ${copy.backup}`;
    warn(`You have replaced this backup's data of ${copy.claim} with that of ${copy.taken}`, hint);
  }
  const copies = listUpTo(all, { name, origin, taken });
  const choose = (claim: string) => chooseCopy(copies, readAs(origin), { claim });
  for (const { claim } of held.filter((one) => findEarlierCopy(contents, one.claim) === undefined)) {
    const chosen = choose(claim);
    const loss = chosen && describeLoss(chosen);
    if (loss !== undefined) warn(loss.message, loss.hint);
  }
  for (const message of new Set(contents.lacking.flatMap(({ warnings = [] }) => warnings)))
    warn(message, "castle backup list");
  const covered = new Set([
    ...archived,
    ...(volumes?.held ?? []).flatMap(({ claim, covers = [] }) => [claim, ...covers]),
  ]);
  const others = copies.filter((one) => one.origin?.lineage === origin.lineage && !covered.has(one.claim));
  for (const claim of new Set(others.map((one) => one.claim))) {
    const copy = choose(claim)?.copy;
    if (copy !== undefined && copy.decision !== "released" && !isDeleted(copy, own))
      warn(
        `This backup lacks ${claim}, which the backup of ${copy.taken} has`,
        `castle volumes restore ${claim} --from ${copy.backup}`,
      );
  }
}

function warnOfOmitted(
  { skipVolumes, except = [], mapClass = [] }: VolumeFlags,
  backup: string,
  warn: (message: string, hint: string) => void,
): void {
  // Without --from, the command would choose a later backup, of the empty volume.
  for (const claim of except)
    warn(
      `The data of ${claim} is left out. If its volume is gone, later backups lack that data, so keep this one`,
      `to restore it later: castle volumes restore ${claim} --from ${backup}`,
    );
  if (mapClass.length > 0 && (skipVolumes || except.length > 0))
    warn(
      "--map-class has no effect on the claims that are left out",
      "to give one another class later, add --class CLASS to castle volumes restore",
    );
}

/** A claim with another class gets its data through a hold. */
function relocate(copy: HeldVolume, moved: readonly ClaimPlace[]): HeldVolume {
  const { node = copy.node, mapped } = moved.find(({ volume }) => volume.claim === copy.claim) ?? {};
  return {
    ...copy,
    node,
    ...(mapped && { source: { method: "files", ...copy.source, storageClass: mapped } }),
  };
}

/** A claim that was not selected, and that no backup has, is named only if it starts empty. */
function describeLacking(
  lacking: CompletedBackup["lacking"],
  missing: BackupVolumes["missing"],
): readonly string[] {
  const describeSource = ({ claim, copy, error, storageClass }: CompletedBackup["lacking"][number]) => {
    if (copy !== undefined) return `The data comes from the backup of ${copy.taken}`;
    if (error !== undefined) return `Earlier backups cannot supply the data: ${error.message}`;
    const isSelected = storageClass === STORAGE_CLASS || missing.some((gap) => gap.claim === claim);
    return isSelected ? "No earlier backup has the data, so only what is on the disks remains" : "";
  };
  return [
    ...Object.entries(groupBy(lacking, describeSource)).flatMap(([source, own]) =>
      source === "" ? [] : `This backup lacks ${own.map(({ claim }) => claim).join(", ")}. ${source}.`,
    ),
    ...missing.map((gap) => `This backup could not read ${describeMissing(gap).replace(/\.$/, "")}.`),
  ];
}

export function formatVolumePlan(volumes: CheckedVolumes | undefined): readonly string[] {
  if (volumes === undefined || volumes.held.length === 0) return volumes?.notes ?? [];
  const own = volumes.held.filter(({ claim }) => findEarlierCopy(volumes, claim) === undefined);
  const names = own.map(({ claim }) => claim).join(", ");
  return [
    ...(own.length === 0 ? [] : [`Volumes in the backup (${formatBytes(sumBytes(own))}): ${names}.`]),
    ...volumes.notes,
    volumes.overwrite
      ? "They replace the data on the disks."
      : "Volumes that have lost their data are restored. The others keep their data, unless you add --overwrite-volumes.",
    ...listConsistencyNotes(volumes.held),
  ];
}

/** Those of the claims without data that neither a backup nor a WAL archive can fill. */
export function omitRestored(
  claims: readonly string[],
  volumes: VolumesToRestore | undefined,
): readonly string[] {
  const restored = listClaimsOf({ held: [...(volumes?.held ?? [])], missing: [] });
  return claims.filter((claim) => !restored.includes(claim) && !volumes?.archived.includes(claim));
}
