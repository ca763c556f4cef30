import { isLab } from "../../../formats/backup/origin.ts";
import { isReplaced, type StoredBackup } from "../../../cluster/backup/files/stored-backups.ts";

/** The backups that `newest` may mean without castle.yaml. One from a lab counts only if there is no other. */
export function listCandidates(all: readonly StoredBackup[]): readonly StoredBackup[] {
  const backups = all.filter((one) => !isReplaced(one));
  const real = backups.filter(({ origin }) => origin === undefined || !isLab(origin));
  return real.length === 0 ? backups : real;
}
