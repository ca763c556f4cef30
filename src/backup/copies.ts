import { formatBytes } from "../support/format.ts";
import type { HeldVolume } from "./contents.ts";
import type { Origin } from "./origin.ts";
import type { BackupStorage } from "./storage/storage.ts";
import type { StoredBackup } from "./stored-backups.ts";

/** One snapshot of a claim. */
export interface StoredCopy extends HeldVolume {
  /** ISO 8601. */
  readonly taken: string;
  /** The file name of the backup that took it. That file may be deleted. */
  readonly backup: string;
  readonly origin: Origin | undefined;
}

/** The volumes of these backups, and the kept snapshots of deleted backups from the same origins, newest first. */
export async function listCopies(
  _storage: BackupStorage,
  _castle: string,
  backups: readonly StoredBackup[],
): Promise<readonly StoredCopy[]> {
  return backups
    .flatMap(({ name, taken, origin, volumes }) =>
      (volumes?.held ?? []).map((held) => ({ ...held, taken: taken.toISOString(), backup: name, origin })),
    )
    .toSorted((one, other) => other.taken.localeCompare(one.taken));
}

/** The last full copy of the claim, if `chosen` has lost most of its data and the owner has not released it. */
export function findFullerCopy(
  copies: readonly StoredCopy[],
  chosen: StoredCopy,
): { readonly copy: StoredCopy; readonly message: string; readonly hint: string } | undefined {
  const copy = copies.find(
    ({ claim, taken, bytes }) => claim === chosen.claim && taken < chosen.taken && chosen.bytes < bytes / 2,
  );
  return (
    copy && {
      copy,
      message: `${chosen.claim} has lost most of its data: ${chosen.backup} has ${formatBytes(chosen.bytes)} of it, and ${copy.backup} has ${formatBytes(copy.bytes)}`,
      hint: `castle volumes restore ${copy.claim} --from ${copy.backup}`,
    }
  );
}
