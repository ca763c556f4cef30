import type { Secret } from "../../../support/secret.ts";
import { tryOpenBackup } from "./rotated-secrets.ts";
import { readOrigin } from "../../../formats/backup/origin.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import { formatSidecars } from "../../../formats/backup/sidecars.ts";
import { isDescribed, type StoredBackup } from "./stored-backups.ts";

/**
 * Reads the origin and the volumes of backups that lack the files with them: those of earlier versions of castle, and
 * incomplete copies. Backups that this identity cannot open stay as they are.
 * @param saves also writes the missing files, so that retention can judge these backups
 */
export async function completeBackups(
  storage: BackupStorage,
  backups: readonly StoredBackup[],
  { identity, saves }: { readonly identity: Secret; readonly saves: boolean },
): Promise<readonly StoredBackup[]> {
  const completed: StoredBackup[] = [];
  for (const backup of backups) {
    const contents = isDescribed(backup)
      ? undefined
      : await tryOpenBackup({ storage, name: backup.name }, identity);
    if (contents === undefined) {
      completed.push(backup);
      continue;
    }
    const [origin, { volumes }] = [backup.origin ?? readOrigin(contents), contents.manifest];
    if (saves)
      for (const [name, content] of formatSidecars(backup.name, origin, volumes))
        await storage.write(name, content);
    const described = { ...origin, hasVolumes: volumes !== undefined, save: volumes?.save };
    completed.push({ ...backup, volumes, origin: described });
  }
  return completed;
}
