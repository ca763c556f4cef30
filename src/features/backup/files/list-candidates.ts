import { isLab } from "../../../cluster/backup/files/origin.ts";
import { isFromFuture } from "../../../cluster/backup/files/retention.ts";
import type { StoredBackup } from "../../../cluster/backup/files/stored-backups.ts";

/** The backups that `newest` may mean without castle.yaml. One from a lab or the future counts only if there is no other. */
export function listCandidates(backups: readonly StoredBackup[], now: Date): readonly StoredBackup[] {
  const real = prefer(backups, ({ origin }) => origin === undefined || !isLab(origin));
  return prefer(real, (backup) => !isFromFuture(backup, now));
}

function prefer(backups: readonly StoredBackup[], isPreferred: (backup: StoredBackup) => boolean) {
  return backups.some(isPreferred) ? backups.filter(isPreferred) : backups;
}
