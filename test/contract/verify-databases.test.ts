import { appendFile, mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execa } from "execa";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { checkSqlite } from "../../src/cluster/backup/verify/check-sqlite.ts";
import { createFolderStorage } from "../../src/clients/storage/folder.ts";
import { verifyVolumes } from "../../src/cluster/backup/verify/verify-volumes.ts";
import { DISK_PATH } from "../../src/formats/cluster/data-disk.ts";
import type { StepEvent } from "../../src/support/journal/step.ts";
import { Secret } from "../../src/support/secret.ts";
import { canRunLab, part } from "../fixtures/parts.ts";

const restic = await part("restic");
const ROWS = `CREATE TABLE t(a, b); CREATE INDEX i ON t(a);
INSERT INTO t SELECT hex(randomblob(40)), value FROM generate_series(1, 3000);`;
const CHANGE = "UPDATE t SET a = hex(randomblob(60));";
/** Gives the database what only its application can interpret. */
const rewrite = (from: string, to: string) => `.dbconfig defensive off
PRAGMA writable_schema = ON; UPDATE sqlite_master SET sql = replace(sql, '${from}', '${to}');`;
const OWN_COLLATION = `CREATE TABLE names(a COLLATE nocase UNIQUE); INSERT INTO names SELECT a FROM t;
${rewrite("nocase", "icu_root")}`;
/** Copies the files in the middle of a transaction that has already written to the database. */
const HOT_JOURNAL = `${ROWS} PRAGMA cache_size = 5; BEGIN; ${CHANGE}\n.shell cp live db; cp live-journal db-journal`;

async function openVolume() {
  const root = await mkdtemp(join(tmpdir(), "castle-databases-"));
  onTestFinished(() => rm(root, { recursive: true }));
  const source = `.${DISK_PATH}/volumes/shop/app`;
  const cwd = join(root, source);
  await mkdir(cwd, { recursive: true });
  const env = { RESTIC_REPOSITORY: join(root, "fort.volumes"), RESTIC_PASSWORD: "key" };
  const events: StepEvent[] = [];
  const report = (event: StepEvent) => void events.push(event);
  const verify = async (hasSqlite = async () => true) => {
    await rm(join(cwd, "live"), { force: true });
    await execa(restic, ["init", "--no-cache"], { env });
    const { stdout } = await execa(restic, ["backup", "--no-cache", "--json", "-q", source], {
      cwd: root,
      env,
    });
    const {
      snapshot_id: snapshot,
      total_bytes_processed: bytes,
      total_files_processed: files,
    } = JSON.parse(stdout);
    const repository = { storage: createFolderStorage(root), castle: "fort", key: new Secret("key") };
    const result = await verifyVolumes(
      { repository, restic, env: {}, folder: root, report, signal: new AbortController().signal, hasSqlite },
      [{ claim: "shop/app", node: "oak", disk: "data", snapshot, bytes, files, hook: false }],
    );
    expect((await readdir(root)).filter((name) => name.startsWith("castle-"))).toEqual([]);
    return result;
  };
  return {
    root,
    cwd,
    events,
    verify,
    sh: (script: string) => execa("sh", ["-ec", script], { cwd }),
    sql: (file: string, input: string) => execa("sqlite3", ["-bail", file], { cwd, input }),
  };
}

describe.skipIf(!canRunLab)("the verification of SQLite databases", () => {
  it("fails for a copy with half of a transaction", async () => {
    const { sql, sh, verify, events } = await openVolume();
    await sql("live", `${ROWS}\n.shell head -c 200k live >notes.txt\n${CHANGE}`);
    await sh("tail -c +204801 live >>notes.txt");
    expect(await verify()).toMatchObject({
      same: [],
      failed: [
        {
          claim: "shop/app",
          reason: expect.stringMatching(/^the SQLite database notes\.txt is damaged: \w/),
          hint: expect.stringContaining("castle backup verify --new"),
        },
      ],
      databases: { checked: 1, damaged: [{ claim: "shop/app", file: "notes.txt" }], unchecked: [] },
    });
    expect(events.at(-1)).toMatchObject({ incomplete: true });
  });

  it("applies a hot journal and a log, without which the same files are damaged", async () => {
    const { sql, sh, verify } = await openVolume();
    await sql("live", HOT_JOURNAL);
    // A checkpoint that has written only the first pages.
    await sql(
      "live",
      `PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0; ${CHANGE}
.shell cp live wal; cp live-wal wal-wal; cp live-shm wal-shm`,
    );
    await sh("dd if=live of=wal bs=4k count=50 conv=notrunc; cp db db-alone; cp wal wal-alone");
    const { databases } = await verify();
    expect(databases).toMatchObject({ checked: 4, unchecked: [] });
    expect(databases?.damaged.map(({ file }) => file).toSorted()).toEqual(["db-alone", "wal-alone"]);
  });

  it("reads any name, and touches nothing outside the restored files", async () => {
    const { sql, sh, verify, root, cwd, events } = await openVolume();
    const outside = join(root, "outside");
    await writeFile(outside, "mine");
    await writeFile(join(root, ".sqliterc"), ".exit 1");
    vi.stubEnv("HOME", root);
    onTestFinished(() => void vi.unstubAllEnvs());
    await sql("live", HOT_JOURNAL);
    // The record of a super-journal: the lock page, the name, its length and checksum, and the magic number.
    const [name, record] = [Buffer.from(outside), Buffer.alloc(8)];
    record.writeUint32BE(name.length);
    record.writeUint32BE(
      name.reduce((sum, byte) => sum + byte),
      4,
    );
    const tail = [Buffer.from("00040001", "hex"), name, record, Buffer.from("d9d505f920a163d7", "hex")];
    await appendFile(join(cwd, "db-journal"), Buffer.concat(tail));
    await sql("wal", `PRAGMA journal_mode = WAL; ${ROWS}`);
    await sh(String.raw`for name in -init 'file:a?mode=memory' "$(printf 'a\377\nb')" $(printf %0255d 1); do cp wal "./$name"; done
      for suffix in wal shm journal; do ln -s ${outside} wal-$suffix; done
      ln db a-link; ln db z-link; cp wal ${root}/other; ln -s ${root}/other link.db; echo text >text.db`);
    expect(await verify()).toEqual({
      same: ["shop/app"],
      failed: [],
      databases: { checked: 6, damaged: [], unchecked: [] },
    });
    expect(await readFile(outside, "utf8")).toBe("mine");
    expect(events.at(-1)).toMatchObject({ detail: "1 identical, 0 different; 6 SQLite databases checked" });
  });

  it("names what it could not check, and passes", async () => {
    const { sql, sh, verify, events } = await openVolume();
    await sql("plex.db", ROWS + OWN_COLLATION);
    await sh(
      String.raw`head -c 8k /dev/urandom >secret; { printf '\067\177\006\202'; cat secret; } >secret-wal`,
    );
    const { failed, databases } = await verify();
    expect({ failed, checked: databases?.checked }).toEqual({ failed: [], checked: 0 });
    expect(databases?.unchecked).toEqual([
      { claim: "shop/app", file: "plex.db", partly: true, reason: "no such collation sequence: icu_root" },
      { claim: "shop/app", file: "secret", partly: false, reason: "it seems to be encrypted" },
    ]);
    expect(events.at(-1)).toMatchObject({ detail: expect.stringContaining("1 only partly, 1 not checked") });
  });

  it("does not count a database as checked without the program", async () => {
    const { sql, verify } = await openVolume();
    await sql("db", ROWS);
    expect((await verify(async () => false)).databases).toMatchObject({
      checked: 0,
      unchecked: [{ file: "db", reason: "sqlite3 is not installed" }],
    });
  });
});

async function check(script: string, damage = ":", signal = new AbortController().signal) {
  const { sql, sh, cwd } = await openVolume();
  await sql("db", script);
  await sh(damage);
  const result = await checkSqlite({ path: join(cwd, "db"), bytes: 0, signal });
  return result;
}

describe.skipIf(!canRunLab)("SQLite's check", () => {
  it.each([
    ["a collation", `PRAGMA auto_vacuum = FULL; PRAGMA encoding = 'UTF-16'; ${ROWS}${OWN_COLLATION}`],
    [
      "a collation in a key",
      `${ROWS} CREATE TABLE k(a COLLATE nocase PRIMARY KEY) WITHOUT ROWID; INSERT INTO k SELECT a FROM t;\n${rewrite("nocase", "own")}`,
    ],
    ["a function", `${ROWS} CREATE INDEX f ON t(lower(a));\n${rewrite("lower", "own")}`],
    ["newer syntax", `${ROWS}\n${rewrite("t(a, b)", "t(a, b) FUTURE")}`],
  ])("is partial for %s", async (_, script) => {
    expect(await check(script)).toMatchObject({ outcome: "partial" });
  });

  it.each([
    ["a tokenizer", "CREATE VIRTUAL TABLE v USING fts4(a, tokenize=porter);", "porter"],
    ["a tokenizer of FTS5", "CREATE VIRTUAL TABLE v USING fts5(a, tokenize=porter);", "porter"],
    ["a virtual table", "CREATE VIRTUAL TABLE v USING fts5(a);", "fts5"],
  ])("is partial for %s", async (_, table, word) => {
    const script = `${ROWS}${table} INSERT INTO v SELECT a FROM t;\n${rewrite(word, "own")}`;
    expect(await check(script)).toMatchObject({ outcome: "partial" });
  });

  it("is complete for SQLite's own extensions", async () => {
    const script = `${ROWS} CREATE TABLE j(a CHECK(json_valid(a))); CREATE INDEX e ON t(json_quote(a));
      CREATE VIRTUAL TABLE v USING fts5(a); INSERT INTO v SELECT a FROM t;`;
    expect(await check(script)).toEqual({ outcome: "intact" });
  });

  it.each([
    [
      "a page of that table",
      ROWS + OWN_COLLATION,
      "dd if=/dev/zero of=db bs=4k count=1 seek=$(($(stat -c %s db) / 4096 - 2)) conv=notrunc",
    ],
    ["another table's index", `${ROWS}${OWN_COLLATION}\n${rewrite("ON t(a)", "ON t(b)")}`, ":"],
    ["a shortened file", ROWS + OWN_COLLATION, "truncate -s 100001 db"],
  ])("finds damage to %s despite a collation", async (_, script, damage) => {
    expect(await check(script, damage)).toMatchObject({ outcome: "damaged" });
  });

  it("can be interrupted", async () => {
    await expect(check(ROWS, ":", AbortSignal.abort())).rejects.toMatchObject({
      code: "command/interrupted",
    });
  });
});
