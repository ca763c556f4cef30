import { devNull } from "node:os";
import { FREE_DISK } from "../../../support/disk-full.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { runProgram } from "../../../support/program.ts";
import { quoteMessage } from "../../../support/quote.ts";

export type DatabaseCheck =
  | { readonly outcome: "intact" }
  /** partial: SQLite found no damage, but could not run all of its checks. */
  | { readonly outcome: "damaged" | "partial" | "unchecked"; readonly reason: string };

export interface DatabaseCopy {
  /** An absolute path. The check changes this file. */
  readonly path: string;
  readonly bytes: number;
  readonly signal: AbortSignal;
}

const BASE_TIMEOUT_MS = 600_000;
const MIN_BYTES_PER_MS = 500;
const MAX_TIMEOUT_MS = 86_400_000;

/** CHECK constraints may call any function, and a row that violates one is not damage to the file. */
const SETTINGS = `
PRAGMA trusted_schema = OFF;
PRAGMA ignore_check_constraints = ON;
PRAGMA cell_size_check = ON;`;
/** The check silently skips a virtual table whose module is missing, so the last statement opens each one. */
const CHECK = `
PRAGMA cache_size = -262144;
PRAGMA integrity_check(1);
SELECT DISTINCT '' FROM sqlite_master m, pragma_table_info(m.name) WHERE m.type = 'table' AND m.rootpage = 0;`;
/** Also makes SQLite skip the definitions that it cannot parse. */
const OPEN_SCHEMA = ".dbconfig defensive off\nPRAGMA writable_schema = ON;";
const LIST_TABLES = "SELECT hex(name) FROM sqlite_master WHERE type = 'table' AND rootpage > 0;";

/**
 * Even quick_check needs the application's collations. After this, each table and index is a partial index of an empty
 * table, so quick_check reads all pages and interprets no row.
 */
const ERASE_SCHEMA = `
CREATE TABLE castle_check(a);
DELETE FROM sqlite_master WHERE ifnull(rootpage, 0) = 0;
UPDATE sqlite_master SET rowid = 0 WHERE name = 'castle_check';
UPDATE sqlite_master SET type = 'index', name = 'i' || rowid, tbl_name = 'castle_check',
  sql = 'CREATE INDEX i' || rowid || ' ON castle_check(a) WHERE 0' WHERE rowid <> 0;`;

/** SQLite's errors for a file that it cannot read. */
export const DAMAGE = /database disk image is malformed|file is not a database|invalid rootpage/;
const NO_FINDING = /^(?:ok|\*\*\* in database main \*\*\*|\s*defensive o(?:n|ff)|)$/;
/** A full-text index that needs the application's tokenizer. */
const SKIPPED_INDEX = /^unable to validate/;

/**
 * Runs SQLite's integrity check, after SQLite has applied the journal or log next to the file.
 * @throws CastleError command/missing, command/disk-full, command/interrupted
 */
export async function checkSqlite(copy: DatabaseCopy): Promise<DatabaseCheck> {
  let check = toCheck(await runSqlite(copy, CHECK));
  // Older releases distrust their own JSON functions. Indexes and columns can call only functions without side effects.
  if (check.outcome === "unchecked" && /unsafe use of (?:json|->)/i.test(check.reason))
    check = toCheck(await runSqlite(copy, `PRAGMA trusted_schema = ON;\n${CHECK}`));
  if (check.outcome !== "unchecked") return check;
  const tables = await checkTables(copy);
  if (tables.outcome === "damaged") return tables;
  const pages = await checkPages(copy);
  if (pages.outcome === "damaged") return pages;
  return pages.outcome === "intact" ? { ...check, outcome: "partial" } : check;
}

/** Compares rows and indexes of each table that needs nothing from the application. */
async function checkTables(copy: DatabaseCopy): Promise<DatabaseCheck> {
  const { lines } = await runSqlite(copy, `${OPEN_SCHEMA}\n${LIST_TABLES}`);
  const checks = lines
    .filter((name) => /^[\dA-F]+$/.test(name))
    .map((name) => `SELECT * FROM pragma_integrity_check(CAST(x'${name}' AS TEXT)) LIMIT 1;`);
  return toCheck(await runSqlite(copy, [OPEN_SCHEMA, ".bail off", ...checks].join("\n")));
}

async function checkPages(copy: DatabaseCopy): Promise<DatabaseCheck> {
  const erased = await runSqlite(copy, `${OPEN_SCHEMA}${ERASE_SCHEMA}`);
  return toCheck(erased.errors.length > 0 ? erased : await runSqlite(copy, "PRAGMA quick_check(1);"));
}

interface SqliteOutput {
  readonly lines: readonly string[];
  readonly errors: readonly string[];
}

function toCheck({ lines, errors }: SqliteOutput): DatabaseCheck {
  const findings = lines.filter((line) => !NO_FINDING.test(line));
  const damage =
    findings.find((line) => !SKIPPED_INDEX.test(line)) ?? errors.find((line) => DAMAGE.test(line));
  if (damage !== undefined) return { outcome: "damaged", reason: quoteMessage(damage) };
  const obstacle = findings[0] ?? errors[0];
  const reason = quoteMessage(obstacle ?? "sqlite3 printed no result");
  if (!lines.includes("ok")) return { outcome: "unchecked", reason };
  return obstacle === undefined ? { outcome: "intact" } : { outcome: "partial", reason };
}

async function runSqlite({ path, bytes, signal }: DatabaseCopy, script: string): Promise<SqliteOutput> {
  const timeout = Math.min(BASE_TIMEOUT_MS + bytes / MIN_BYTES_PER_MS, MAX_TIMEOUT_MS);
  const args = ["-init", devNull, "-batch", "-bail", "-safe", "-list", "-noheader", path];
  const input = `.dbconfig defensive on${SETTINGS}\n${script}\n`;
  const result = await runProgram("sqlite3", args, { input, timeout, signal });
  if (result === undefined)
    throw new CastleError("command/missing", { message: "sqlite3 is not installed or not on PATH" });
  if (result.stopped === "interrupted")
    throw new CastleError("command/interrupted", { message: "sqlite3 was interrupted" });
  const stderr = result.stderr.toString();
  if (stderr.includes("database or disk is full"))
    throw new CastleError("command/disk-full", { message: "sqlite3 ran out of disk space", hint: FREE_DISK });
  const ending =
    result.stopped === "late" ? "did not finish in time" : `ended with ${result.endedBy ?? result.exitCode}`;
  const errors = stderr
    .split("\n")
    .filter((line) => /^\S/.test(line))
    .map((line) => line.replace(/^[\w ]*error near line \d+: | \(\d+\)$/gi, ""));
  return {
    lines: result.stdout.toString().split("\n"),
    errors: result.exitCode === 0 ? [] : [...errors, `sqlite3 ${ending}`],
  };
}
