import { completeBackups } from "../../cluster/backup/files/complete-backups.ts";
import { formatOrigin } from "../../formats/backup/sidecars.ts";
import { readBackups, storeVerified } from "../../cluster/backup/files/stored-backups.ts";
import { type BackupLocation, findBackup } from "../../cluster/backup/find-backups.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { loadUserIdentity } from "../../cluster/secrets/secret-store.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { withStoredAccess } from "../../cluster/backup/open-storage.ts";

/**
 * Pins a backup, so that it never expires, or unpins it.
 * @throws CastleError backup/not-found, backup/key
 */
export async function setPinned(
  context: CastleContext,
  wanted: string,
  { from, isPinned }: { readonly from: string | undefined; readonly isPinned: boolean },
): Promise<BackupLocation> {
  const castle = context.castle.name;
  const withAccess = from === undefined ? await withStoredAccess(context) : context;
  const { storage, name } = await findBackup(withAccess, wanted, from);
  const listed = (await readBackups(storage, castle)).filter((one) => one.name === name);
  const [backup] =
    listed.length === 0 || listed[0]?.origin !== undefined
      ? listed
      : await completeBackups(storage, listed, {
          identity: await loadUserIdentity(context, name),
          saves: true,
        });
  if (backup?.origin === undefined) {
    throw new CastleError(backup === undefined ? "backup/not-found" : "backup/key", {
      message:
        backup === undefined
          ? `${storage.description} has no backup of cluster ${castle} named ${name}`
          : `${name} has no record of its origin, and this identity does not open it`,
      hint: "castle backup list shows the names; use --from PLACE for another location",
    });
  }
  await storeVerified(storage, ...formatOrigin(name, { ...backup.origin, isPinned }));
  return { storage, name };
}
