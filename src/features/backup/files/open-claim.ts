import { resolve } from "node:path";
import {
  describeSize,
  findFullerCopy,
  listCopies,
  mergeCopies,
} from "../../../cluster/backup/files/copies.ts";
import { isSameOrigin } from "../../../cluster/backup/files/origin.ts";
import { readOrigin } from "../../../cluster/backup/files/rotated-secrets.ts";
import { readBackups } from "../../../cluster/backup/files/stored-backups.ts";
import { openRestoreSource } from "../../../cluster/backup/volumes/restore-source.ts";
import {
  addStoredAccess,
  decryptBackup,
  findBackup,
  findBackupFile,
} from "../../../cluster/context/backups.ts";
import type { HostContext } from "../../../cluster/context/context.ts";
import { findRestic } from "../../../cluster/context/programs.ts";
import { openSecretStore } from "../../../cluster/context/secret-store.ts";
import { readBareSpec } from "../../../cluster/context/spec-file.ts";
import { exists } from "../../../support/exists.ts";
import { selectHeld } from "../../volumes/restore-source.ts";
import { openListing } from "../list-backups.ts";

export interface ClaimOptions {
  readonly file: string;
  readonly from?: string;
  readonly backup?: string;
}

export type OpenedClaim = Awaited<ReturnType<typeof openClaim>>;

/** Opens a claim's snapshot for restic on this machine. It needs only the identity and the backups. */
export async function openClaim(context: HostContext, claim: string, options: ClaimOptions) {
  const { backup = "newest" } = options;
  const location = (await findBackupFile(context, backup)) ?? (await findStored(context, backup, options));
  const { storage, name } = location;
  const contents = await decryptBackup(context, location);
  const { castle, volumes, taken } = contents.manifest;
  const stored = await readBackups(storage, castle);
  const origin = stored.find((one) => one.name === name)?.origin ?? readOrigin(contents);
  const listed = (await listCopies(storage, castle, stored)).filter((one) => one.taken < taken);
  const older = listed.filter((one) => isSameOrigin(one.origin ?? origin, origin));
  // Unlike the list next to it, the backup's own is authenticated.
  const own = mergeCopies([{ name, taken: new Date(taken), volumes }]);
  const named = backup.endsWith(name) ? own : listed.filter((one) => one.backup === backup);
  const [copies, place] = backup === "newest" ? [[...own, ...older], storage.description] : [named, backup];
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
    const names = (await readBackups(storage, castle, 0)).map(({ name }) => name);
    return { storage, name: names.includes(backup) ? backup : (names[0] ?? backup) };
  }
  const hint = "without a castle.yaml, add --from PLACE, or --backup FILE";
  const own = { ...context, ...(await readBareSpec(context, file, hint)) };
  const reaching = await addStoredAccess(own, openSecretStore(own));
  const found = await findBackup(reaching, backup, from);
  const isStored = (await found.storage.list()).some(({ name }) => name === found.name);
  return isStored ? found : findBackup(reaching, "newest", from);
}
