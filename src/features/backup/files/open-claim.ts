import { resolve } from "node:path";
import {
  describeSize,
  findFullerCopy,
  listCopies,
  mergeCopies,
} from "../../../cluster/backup/files/copies.ts";
import { isSelectable, sortByOrigin } from "../../../cluster/backup/files/origin.ts";
import { readOrigin } from "../../../formats/backup/origin.ts";
import { readBackups } from "../../../cluster/backup/files/stored-backups.ts";
import { openRestoreSource } from "../../../cluster/backup/restore/open-repository.ts";
import { addStoredAccess } from "../../../cluster/backup/location/access.ts";
import { decryptBackup, findBackup, findBackupFile } from "../../../cluster/backup/find-backups.ts";
import type { HostContext } from "../../../cluster/context/context.ts";
import { findRestic } from "../../../cluster/tools/programs.ts";
import { openSecretStore } from "../../../cluster/secrets/secret-store.ts";
import { readBareSpec } from "../../../cluster/config/spec-file.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { exists } from "../../../support/exists.ts";
import { listCandidates } from "./list-candidates.ts";
import { selectHeld } from "../../../cluster/backup/restore/find-claim-backup.ts";
import { openListing } from "../list-backups.ts";
import type { VolumeRepository } from "../../../cluster/backup/volumes/repository.ts";
import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";

export interface ClaimOptions {
  readonly file: string;
  readonly from?: string;
  readonly backup?: string;
}

export interface OpenedClaim extends HostContext {
  readonly copy: StoredCopy;
  readonly repository: VolumeRepository;
  readonly restic: string;
}

/** Opens a claim's snapshot for restic on this machine. It needs only the identity and the backups. */
export async function openClaim(
  context: HostContext,
  claim: string,
  options: ClaimOptions,
): Promise<OpenedClaim> {
  const { backup = "newest" } = options;
  const location = (await findBackupFile(context, backup)) ?? (await findStored(context, backup, options));
  const { storage, name } = location;
  const contents = await decryptBackup(context, location);
  const { castle, volumes, taken } = contents.manifest;
  const stored = await readBackups(storage, castle);
  const origin = stored.find((one) => one.name === name)?.origin ?? readOrigin(contents);
  const listed = (await listCopies(storage, castle, stored)).filter((one) => one.taken < taken);
  // After a move, only a backup from the former hosts may have a claim's data.
  const older = listed.filter((one) => isSelectable(one.origin, origin));
  // Unlike the list next to it, the backup's own is authenticated.
  const own = mergeCopies([{ name, taken: new Date(taken), volumes }]);
  const named = backup.endsWith(name) ? own : listed.filter((one) => one.backup === backup);
  if (backup !== "newest" && !backup.endsWith(name) && named.length === 0)
    throw new CastleError("backup/not-found", {
      message: `There is no ${backup} in ${storage.description}`,
      hint: "castle backup list shows the existing ones",
    });
  const [copies, place] =
    backup === "newest" ? [[...own, ...sortByOrigin(older, origin)], storage.description] : [named, backup];
  const hint = "castle volumes shows which claims are backed up, and castle backup list the backups";
  const copy = selectHeld(copies, claim, [], { place, hint });
  const fuller = findFullerCopy(older, copy)?.copy;
  if (fuller !== undefined) {
    const message = `${copy.claim} has ${describeSize(copy)}, but ${describeSize(fuller)} in an earlier backup`;
    context.report({ type: "warning", message, hint: `to use that one, add --backup ${fuller.backup}` });
  }
  const repository = await openRestoreSource(storage, contents, [copy]);
  return { ...context, copy, repository, restic: await findRestic(context) };
}

/** If retention has deleted the backup's file but kept a snapshot, the newest backup has the key. */
async function findStored(context: HostContext, backup: string, { file, from }: ClaimOptions) {
  if (from !== undefined && !(await exists(resolve(context.cwd, file)))) {
    const { storage, castle } = await openListing(context, file, from);
    const all = await readBackups(storage, castle, 0);
    const [newest] = listCandidates(all, context.now());
    return { storage, name: all.some(({ name }) => name === backup) ? backup : (newest?.name ?? backup) };
  }
  const hint = "without a castle.yaml, add --from PLACE, or --backup FILE";
  const own = { ...context, ...(await readBareSpec(context, file, hint)) };
  const reaching = await addStoredAccess(own, openSecretStore(own));
  const found = await findBackup(reaching, backup, from);
  const isStored = (await found.storage.list()).some(({ name }) => name === found.name);
  return isStored ? found : findBackup(reaching, "newest", from);
}
