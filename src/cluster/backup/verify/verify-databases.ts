import { closeSync, openSync, readSync, type Stats } from "node:fs";
import { appendFile, link, lstat } from "node:fs/promises";
import { join } from "node:path";
import { quoteFileName } from "../../../support/quote.ts";
import { openScratch } from "../../../support/scratch-folder.ts";
import { BACKUP_STOP_ANNOTATION } from "../../../formats/kubernetes-keys.ts";
import { checkSqlite, DAMAGE, type DatabaseCheck } from "./check-sqlite.ts";

/** A regular file. Its path is bytes, because a name need not be valid UTF-8. */
export interface RestoredFile {
  readonly path: Buffer;
  readonly stats: Stats;
}

export interface RestoredDatabase extends RestoredFile {
  /** The suffixes of the journal and the log that are next to it. */
  readonly logs: readonly string[];
}

export interface DatabaseRun {
  /** On the file system of the restored files. */
  readonly folder: string | undefined;
  readonly signal: AbortSignal;
  /** Is called before each database, and may install the program. By default, a missing one is an error. */
  readonly hasSqlite?: () => Promise<boolean>;
}

interface DatabaseFinding {
  readonly claim: string;
  /** The path in the volume. */
  readonly file: string;
  readonly reason: string;
}

interface UncheckedDatabase extends DatabaseFinding {
  /** Its pages were checked, and are intact. */
  readonly partly: boolean;
}

export interface DatabasesVerification {
  /** The number of those that are known to be intact or damaged. */
  readonly checked: number;
  readonly damaged: readonly DatabaseFinding[];
  readonly unchecked: readonly UncheckedDatabase[];
}

export type CheckedDatabase = DatabaseCheck & Pick<DatabaseFinding, "claim" | "file">;

export const DAMAGED_DATABASE_HINT = `stop the application, and run sqlite3 FILE "PRAGMA integrity_check" on its own file. If that is damaged too, repair or restore it, or delete it if nothing uses it. If it is intact, annotate the pod with ${BACKUP_STOP_ANNOTATION}: "true". Then run castle backup verify --new; see "Repair a damaged database" in docs/tasks/verify-backup.md`;

const HEADER = Buffer.from("SQLite format 3\0");
/** The last bit gives the byte order of the checksums. */
const WAL_HEADER = /^377f068[23]/;
const JOURNAL_MAGIC = Buffer.from("d9d505f920a163d7", "hex");
/** The header's count of bytes that each page leaves to an extension. A cipher needs more than a checksum does. */
const RESERVED_OFFSET = 20;
const MAX_CHECKSUM_BYTES = 12;
const ENCRYPTED: DatabaseCheck = { outcome: "unchecked", reason: "it seems to be encrypted" };

export interface DatabaseFinder {
  readonly list: () => readonly RestoredDatabase[];
  readonly inspect: (file: RestoredFile) => Promise<void>;
}

/** Collects the SQLite databases among files, by their content. */
export function createDatabaseFinder(): DatabaseFinder {
  const byInode = new Map<number, RestoredDatabase>();
  const add = async (path: Buffer) => {
    const stats = await statFile(path);
    if (stats === undefined || stats.size === 0) return;
    const logs: string[] = [];
    for (const suffix of ["-journal", "-wal"])
      if ((await statFile(addSuffix(path, suffix))) !== undefined) logs.push(suffix);
    // Of several hard links, the application used the one with a log.
    if (logs.length > 0 || !byInode.has(stats.ino)) byInode.set(stats.ino, { path, stats, logs });
  };
  return {
    list: () => [...byInode.values()],
    inspect: async ({ path, stats }: RestoredFile) => {
      if (stats.size < HEADER.length) return;
      const start = readBytes(path, 0, HEADER.length);
      if (start.equals(HEADER)) await add(path);
      // An encrypted database has no header, but its log has.
      else if (WAL_HEADER.test(start.toString("hex")) && path.toString().endsWith("-wal"))
        await add(path.subarray(0, -"-wal".length));
    },
  };
}

/** Changes the restored files. @throws CastleError as `checkSqlite` */
export async function verifyDatabase(run: DatabaseRun, database: RestoredDatabase): Promise<DatabaseCheck> {
  const header = readBytes(database.path, 0, RESERVED_OFFSET + 1);
  if (!header.subarray(0, HEADER.length).equals(HEADER)) return ENCRYPTED;
  if ((await run.hasSqlite?.()) === false)
    return { outcome: "unchecked", reason: "sqlite3 is not installed" };
  // In a folder of its own, the file has a plain name, and no symbolic link is next to it.
  const scratch = await openScratch("database", run.folder);
  try {
    const path = join(scratch.path, "db");
    for (const suffix of ["", ...database.logs]) await link(addSuffix(database.path, suffix), path + suffix);
    if (database.logs.includes("-journal")) await detachJournal(`${path}-journal`);
    const check = await checkSqlite({ path, bytes: database.stats.size, signal: run.signal });
    const hasCipher = header.readUint8(RESERVED_OFFSET) > MAX_CHECKSUM_BYTES;
    return hasCipher && check.outcome === "damaged" && DAMAGE.test(check.reason) ? ENCRYPTED : check;
  } finally {
    await scratch.remove();
  }
}

export function summarizeDatabases(checks: readonly CheckedDatabase[]): DatabasesVerification {
  const [damaged, unchecked]: [DatabaseFinding[], UncheckedDatabase[]] = [[], []];
  for (const check of checks) {
    if (check.outcome === "intact") continue;
    const { outcome, ...finding } = check;
    if (outcome === "damaged") damaged.push(finding);
    else unchecked.push({ ...finding, partly: outcome === "partial" });
  }
  return { checked: checks.length - unchecked.length, damaged, unchecked };
}

/** Such as "2 SQLite databases checked, 1 only partly". Undefined if none was found. */
export function describeDatabases({ checked, unchecked }: DatabasesVerification): string | undefined {
  if (checked + unchecked.length === 0) return undefined;
  const partial = unchecked.filter(({ partly }) => partly).length;
  return [
    `${checked} SQLite ${checked === 1 ? "database" : "databases"} checked`,
    ...(partial === 0 ? [] : [`${partial} only partly`]),
    ...(partial === unchecked.length ? [] : [`${unchecked.length - partial} not checked`]),
  ].join(", ");
}

/** Names the first damaged database. Undefined if there is none. */
export function describeDamage(checks: readonly CheckedDatabase[]): string | undefined {
  const [first, ...others] = summarizeDatabases(checks).damaged;
  if (first === undefined) return undefined;
  const more = others.length === 0 ? "" : ` (and ${others.length} more: -o json)`;
  return `the SQLite database ${quoteFileName(first.file)} is damaged: ${first.reason}${more}`;
}

/**
 * The journal of a transaction over several databases ends with the path of a "super-journal", which SQLite would look
 * for on this machine, and delete. If the record is not last, SQLite rolls the transaction back.
 */
async function detachJournal(path: string): Promise<void> {
  const end = (await lstat(path)).size - JOURNAL_MAGIC.length;
  if (end <= 0 || !readBytes(path, end, JOURNAL_MAGIC.length).equals(JOURNAL_MAGIC)) return;
  await appendFile(path, Buffer.alloc(JOURNAL_MAGIC.length));
}

function addSuffix(path: Buffer, suffix: string): Buffer {
  return Buffer.concat([path, Buffer.from(suffix)]);
}

/** Undefined for anything but a regular file, and for a name that is too long to exist. */
async function statFile(path: Buffer): Promise<Stats | undefined> {
  const stats = await lstat(path).catch(() => undefined);
  return stats?.isFile() === true ? stats : undefined;
}

/** Synchronous, which is several times faster for many small files. Bytes after the file's end are zero. */
function readBytes(path: Buffer | string, position: number, length: number): Buffer {
  const [file, bytes] = [openSync(path, "r"), Buffer.alloc(length)];
  try {
    readSync(file, bytes, { position });
    return bytes;
  } finally {
    closeSync(file);
  }
}
