import { existsSync, readdirSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { CastleError, type HintedMessage } from "../../../support/errors/castle-error.ts";
import { withoutCredentials } from "../../../spec/problem.ts";
import { SFTP_ADDRESS } from "../../../spec/schema-backup.ts";
import { quoteForShell } from "../../../support/quote.ts";
import { type CastleContext, type HostContext, resolvePaths } from "../../context/context.ts";
import { isBackupEntry } from "../../../formats/backup/file-name.ts";

const HOME = /^~(?=\/|$)/;
const MOUNT =
  "mount the share and give its folder, such as /mnt/nas/backups, or use sftp://USER@HOST/PATH or s3://BUCKET/PREFIX";

/** Locations that would be taken for a folder in the checkout, what they are, and what works instead. */
const MISTAKES = [
  [/^s3:(?!\/\/)/i, "is not a valid S3 location", "write s3://BUCKET/PREFIX"],
  [/^S3:/, "is not a valid S3 location", "write s3:// in lowercase"],
  [/^sftp:/i, "is not a valid SFTP location", "write sftp://USER@HOST[:PORT]/PATH, without a password"],
  [/^\$[{A-Za-z_]/, "has a variable, which castle does not expand", "write ~/FOLDER, or the full path"],
  [/^~[^/]/, "starts with ~NAME, which castle does not expand", "write ~/FOLDER, or the full path"],
  // A time, as in before-2026-01-04T10:00, is not a host.
  [/^(?:\\\\|\/\/[^/]|(?![^/:]*(?<![\d.:])\d\d:\d\d)[^/]+:)/, "is a network address, not a folder", MOUNT],
] as const;

interface BackupFolder {
  /** Absolute. */
  readonly path: string;
  /** The folder is not the one that the user meant. */
  readonly problem?: HintedMessage;
  /** No backup may be written there. A folder that has some stays in use, so that none is lost or missed. */
  readonly isRefused?: boolean;
  /** It is an S3 or SFTP server, so `path` means nothing. */
  readonly isRemote?: boolean;
}

/** The folder for a location. @param base the start of a relative path */
export function locateFolder({ env }: Pick<HostContext, "env">, place: string, base: string): BackupFolder {
  const path = resolve(base, place);
  // castle 0.5.0 took an SFTP address for a folder too.
  if (place.startsWith("s3://") || (SFTP_ADDRESS.test(place) && !hasBackups(path)))
    return { path, isRemote: true };
  const home = HOME.test(place) ? resolve(env["HOME"] || homedir(), `.${place.slice(1)}`) : undefined;
  const [, cause, hint = ""] = MISTAKES.find(([pattern]) => pattern.test(place)) ?? [];
  if (home === undefined && cause === undefined) return { path };
  const subject = `The backup location ${withoutCredentials(place)}`;
  if (hasBackups(path)) {
    const message = `${subject} is the local folder ${path}. It has backups, so castle still uses it`;
    const top = /^[~$]/.test(place) ? join(base, place.replace(/\/.*/, "")) : path;
    const move = formatMove(path, top, home);
    return { path, problem: { message, hint: home === undefined ? `${hint}. ${move}` : move } };
  }
  if (home !== undefined) return { path: home };
  return { path, problem: { message: `${subject} ${cause}`, hint }, isRefused: true };
}

type ClusterFiles = Pick<CastleContext, "castle" | "env" | "executable" | "folder">;

/** The folder of `backup.to`, or its default. */
export function locateUsualFolder(context: ClusterFiles): BackupFolder {
  const { to } = context.castle.backup;
  if (to !== undefined) return locateFolder(context, to, context.folder);
  const [path, standard] = [findCheckoutFolder(context), locateDataFolder(context)];
  if (path === undefined) return { path: standard };
  const unused = hasBackups(standard) ? `. Those in ${standard} are not used` : "";
  const message = `The backups are in ${path}, where git clean deletes them${unused}`;
  return { path, problem: { message, hint: "castle backup move" } };
}

/** The default location. Every clone finds it, and clusters with the same name share it. */
export function locateDataFolder(context: ClusterFiles): string {
  return join(resolvePaths(context).backups, context.castle.name);
}

/** NAME.backups next to castle.yaml, which takes the place of the default location for as long as it has backups. */
export function findCheckoutFolder({ castle, folder }: ClusterFiles): string | undefined {
  const path = join(folder, `${castle.name}.backups`);
  return castle.backup.to === undefined && hasBackups(path) ? path : undefined;
}

/** Returns the location of castle.yaml without opening it, so that no key is needed. */
export function describeUsualPlace(context: CastleContext): string {
  const { path, isRemote } = locateUsualFolder(context);
  return isRemote === true ? (context.castle.backup.to ?? "").replace(/\/+$/, "") : path;
}

/** @throws CastleError backup/place */
export function assertAccepted({ problem, isRefused }: BackupFolder): void {
  if (isRefused === true && problem !== undefined) throw new CastleError("backup/place", problem);
}

function hasBackups(folder: string): boolean {
  try {
    return readdirSync(folder).some(isBackupEntry);
  } catch {
    // A folder that cannot be read may have some.
    return existsSync(folder);
  }
}

/**
 * All paths are absolute, and only empty folders are deleted: a shell takes a folder named ~ or $HOME for the home folder.
 * An existing target is never used, because merging two restic repositories damages both.
 * @param top the outermost folder that is of no use afterward, such as CHECKOUT/~
 */
function formatMove(path: string, top: string, home: string | undefined): string {
  const source = quoteForShell(path);
  const rest = top === path ? "" : ` && find ${quoteForShell(top)} -type d -empty -delete`;
  if (home === undefined || existsSync(home))
    return `To move them, choose a folder that does not exist yet, use it as the location, and run: mv ${source} NEW_FOLDER${rest}`;
  return `to move them to your home folder: mkdir -p ${quoteForShell(dirname(home))} && mv ${source} ${quoteForShell(home)}${rest}`;
}
