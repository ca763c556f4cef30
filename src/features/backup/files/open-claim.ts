import { resolve } from "node:path";
import { chooseCopy, describeLoss, listUpTo } from "../../../cluster/backup/files/choose-copy.ts";
import { authenticate, readLocation } from "../../../cluster/backup/files/copies.ts";
import { isSelectable, readAs } from "../../../cluster/backup/files/origin.ts";
import { known } from "../../../spec/known.ts";
import { readOrigin } from "../../../formats/backup/origin.ts";
import { readBackups } from "../../../cluster/backup/files/stored-backups.ts";
import { openRestoreSource } from "../../../cluster/backup/restore/open-repository.ts";
import { decryptBackup, findBackup, findBackupFile } from "../../../cluster/backup/find-backups.ts";
import type { HostContext } from "../../../cluster/context/context.ts";
import { findRestic } from "../../../cluster/tools/programs.ts";
import { readBareSpec } from "../../../cluster/config/spec-file.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { exists } from "../../../support/exists.ts";
import { listCandidates } from "./list-candidates.ts";
import { resolveHeld } from "../../../cluster/backup/restore/find-claim-backup.ts";
import { openListing } from "../list-backups.ts";
import type { VolumeRepository } from "../../../cluster/backup/volumes/repository.ts";
import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";
import { withStoredAccess } from "../../../cluster/backup/open-storage.ts";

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
  const stored = await readLocation({ storage, castle: contents.manifest.castle });
  const origin = stored.backups.find((one) => one.name === name)?.origin ?? readOrigin(contents);
  const all = authenticate(stored.copies, { name, origin }, contents);
  const wanted = backup.endsWith(name) ? name : backup;
  const named = all.filter((one) => one.backup === wanted);
  if (backup !== "newest" && wanted !== name && named.length === 0)
    throw new CastleError("backup/not-found", {
      message: `There is no ${backup} in ${storage.description}`,
      hint: "castle backup list shows the existing ones",
    });
  const reader = readAs(named[0]?.origin ?? origin);
  const usable = all.filter((one) => isSelectable(one.origin, reader));
  const [held, place] = backup === "newest" ? [usable, storage.description] : [named, backup];
  const hint = "castle volumes shows which claims are backed up, and castle backup list the backups";
  const fullName = resolveHeld(held, claim, [], { place, hint });
  const copies = named[0] === undefined ? usable : listUpTo(usable, { ...named[0], name: wanted });
  const chosen = known(chooseCopy(copies, reader, { claim: fullName }));
  const copy = chosen.history.find((one) => one.backup === wanted) ?? chosen.copy;
  const loss = describeLoss(chosen);
  if (loss !== undefined) {
    const other = copy === chosen.lost ? chosen.current : chosen.lost;
    const message = `${loss.message}. That of ${copy.taken} is used`;
    context.report({ type: "warning", message, hint: `to use the other one, add --backup ${other?.backup}` });
  }
  const repository = await openRestoreSource(storage, contents, [copy]);
  return { ...context, copy, repository, restic: await findRestic(context) };
}

/** If retention has deleted the backup's file but kept a snapshot, the newest backup has the key. */
async function findStored(context: HostContext, backup: string, { file, from }: ClaimOptions) {
  if (from !== undefined && !(await exists(resolve(context.cwd, file)))) {
    const { storage, castle } = await openListing(context, file, from);
    const all = await readBackups(storage, castle, 0);
    const [newest] = listCandidates(all);
    return { storage, name: all.some(({ name }) => name === backup) ? backup : (newest?.name ?? backup) };
  }
  const hint = "without a castle.yaml, add --from PLACE, or --backup FILE";
  const reaching = await withStoredAccess({ ...context, ...(await readBareSpec(context, file, hint)) });
  const found = await findBackup(reaching, backup, from);
  const isStored = (await found.storage.list()).some(({ name }) => name === found.name);
  return isStored ? found : findBackup(reaching, "newest", from);
}
