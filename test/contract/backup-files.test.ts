import { existsSync } from "node:fs";
import { lstat, mkdir, mkdtemp, readdir, readFile, readlink, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { execa } from "execa";
import { afterAll, beforeAll, describe, expect, it, vi } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { sealBackup } from "../../src/cluster/backup/files/archive.ts";
import type { BackupVolumes } from "../../src/formats/backup/contents.ts";
import { backupFileName } from "../../src/formats/backup/file-name.ts";
import { writeRecord } from "../../src/cluster/backup/files/kept-copies.ts";
import { createFolderStorage } from "../../src/clients/storage/folder.ts";
import { formatSidecars } from "../../src/formats/backup/sidecars.ts";
import { Secret } from "../../src/support/secret.ts";
import { castle } from "../fixtures/cli-context.ts";
import { canRunLab, part } from "../fixtures/parts.ts";
import { addLineage } from "../../src/formats/backup/origin.ts";

const identity = await generateIdentity();
const root = await mkdtemp(join(tmpdir(), "castle-files-"));
const [place, outside] = [join(root, "backups"), join(root, "outside")];
/** Where every release has had a claim's files, in the snapshot. */
const SHOP = "var/mnt/castle/volumes/shop";
const original = join(root, SHOP, "files");
const storage = createFolderStorage(place);
const ORIGIN = { cluster: "id", hypervisor: "lab:fort" };
const onHosts = (hypervisor: string) => ({ ...ORIGIN, hypervisor });
const onDay = (day: number) => new Date(Date.UTC(2025, 0, day));
const nameOf = (day: number) => backupFileName({ castle: "fort", taken: onDay(day) });

const NAMES = [
  " a b ",
  "*",
  "[a]?\\",
  "-rf",
  "!not",
  "it's:$(x)",
  "castle up",
  "e\u001B[2J\nx\u009B\u202E",
  "##[error]",
];

async function sh(script: string, ...words: string[]): Promise<string> {
  const env = {
    RESTIC_REPOSITORY: join(place, "fort.volumes"),
    RESTIC_PASSWORD: "key",
    SHOP,
    OUTSIDE: outside,
  };
  return (await execa("bash", ["-ec", script, "bash", ...words], { cwd: root, env })).stdout;
}

async function takeSnapshot(name: string, words = `$SHOP/${name}`) {
  const summary = JSON.parse(await sh(`restic backup --no-cache --json --quiet ${words}`));
  const { snapshot_id: snapshot, total_bytes_processed: bytes, total_files_processed: files } = summary;
  return { claim: `shop/${name}`, node: "oak", disk: name, snapshot, bytes, files, hook: false };
}

async function addBackup(day: number, more: Partial<BackupVolumes>, origin = ORIGIN) {
  const volumes = { held: [], foreign: [], missing: [], disks: [], ...more };
  const about = { cluster: origin.cluster, authority: "", talos: "v1.13.2", kubernetes: "v1.35.1", volumes };
  const manifest = {
    format: 1,
    castle: "fort",
    taken: onDay(day).toISOString(),
    etcd: { revision: "1", objects: 0 },
    ...about,
  } as const;
  const secrets = new Map([["volumes-key", new Secret("key")]]);
  const configuration = { spec: "castle: fort\nhypervisor: lab\n", files: new Map(), secrets };
  await storage.write(
    nameOf(day),
    await sealBackup(
      { manifest, snapshot: Buffer.alloc(64), configuration },
      await identityToRecipient(identity),
    ),
  );
  for (const [file, content] of formatSidecars(nameOf(day), addLineage(origin), volumes))
    await storage.write(file, content);
}

/** A computer that has only the identity and the backups. */
async function openComputer() {
  const cwd = await mkdtemp(join(root, "computer-"));
  const env = { HOME: cwd, PATH: process.env["PATH"], CASTLE_AGE_IDENTITY: identity };
  const run = (...words: string[]) => castle({ cwd, env }, "backup", ...words);
  const ask = async (verb: string, ...words: string[]) =>
    JSON.parse((await run(verb, "--from", place, "-o", "json", ...words)).stdout);
  const list = async (...words: string[]) => documents.BackupFiles.parse(await ask("files", ...words));
  return { cwd, run, ask, list };
}

describe.skipIf(!canRunLab)("the files of a backup", () => {
  beforeAll(async () => {
    vi.stubEnv("PATH", `${dirname(await part("restic"))}:${process.env["PATH"]}`);
    await sh(String.raw`mkdir -p backups outside $SHOP/files; restic init; echo first >$SHOP/files/report`);
    const first = await takeSnapshot("files");
    await writeRecord(storage, "fort", {
      ...first,
      backup: nameOf(1),
      taken: onDay(1).toISOString(),
      origin: addLineage(ORIGIN),
    });
    await sh("echo third >$SHOP/files/report");
    await addBackup(3, { held: [await takeSnapshot("files")] });
    await sh(
      String.raw`cd $SHOP/files; echo newest >report; mkdir -p names "deep [1]/empty"
      for name; do head -c 100 /dev/urandom >"names/$name"; done; echo other >names/a; echo bytes >$'names/gr\xff'
      cd "deep [1]"; head -c 3000000 /dev/urandom >large; chown 12:34 large; chmod 4777 large; touch -d 2020-01-01Z large
      ln -s $OUTSIDE out; ln -s ../../../outside/new dangling; mkfifo 'pipe*'; echo kept >pipes
      mkdir locked; echo secret >locked/file; chmod 0 locked/file locked`,
      ...NAMES,
    );
    await sh("head -c 100000 /dev/urandom >base.tar");
    const base = await takeSnapshot(
      "db-1",
      "--stdin-filename /$SHOP/db-1/base.tar --stdin-from-command -- cat base.tar",
    );
    const held = [
      { ...(await takeSnapshot("files")), source: { storageClass: "longhorn", method: "files" } },
      { ...base, covers: ["shop/db-2"], source: { storageClass: "longhorn", method: "base-backup" } },
    ] as const;
    const foreign = [{ claim: "shop/cache", storageClass: "own", excluded: true }];
    await addBackup(4, {
      held: held.map((one) => ({ ...one, covers: [...("covers" in one ? one.covers : [])] })),
      foreign,
    });
    await addBackup(5, { foreign, missing: [{ node: "oak", claim: "shop/files", reason: "" }] });
  });
  afterAll(() => rm(root, { recursive: true }));

  it("are listed from the newest backup that has the claim", async () => {
    const { list } = await openComputer();
    expect(await list("files")).toMatchObject({
      name: nameOf(4),
      claim: "shop/files",
      path: ".",
      files: [
        { path: "deep [1]", type: "folder" },
        { path: "names" },
        { path: "report", type: "file", bytes: 7 },
      ],
    });
    const { files } = await list("shop/files", "/deep [1]/", "--recursive");
    expect(files.map(({ path, type }) => `${path.replace("deep [1]/", "")} ${type}`)).toEqual([
      "dangling link",
      "empty folder",
      "large file",
      "locked folder",
      "locked/file file",
      "out link",
      "pipe* special",
      "pipes file",
    ]);
  });

  it("print inertly, as words that a shell reads back", async () => {
    const { run, cwd } = await openComputer();
    await writeFile(join(cwd, "other.yaml"), `castle: fort\nhypervisor: lab\nbackup: { to: ${place} }\n`);
    const [text, json] = [
      await run("files", "files", "names", "-f", "other.yaml"),
      await run("files", "files", "names", "-f", "other.yaml", "-o", "json"),
    ];
    expect(text.stdout + json.stdout).not.toMatch(/(?!\n)[\p{Cc}\p{Cf}]/u);
    expect(text.stdout).not.toContain("##");
    const paths = [...NAMES, "a", "gr\uFFFD"].map((name) => `names/${name}`).toSorted();
    const [, header = "", ...rows] = text.stdout.trimEnd().split("\n");
    const words = rows.map((row) => row.slice(header.indexOf("PATH")));
    expect((await sh(`printf '%s\\0' ${words.join(" ")}`)).split("\0").slice(0, -1).toSorted()).toEqual(
      paths,
    );
    expect(
      documents.BackupFiles.parse(JSON.parse(json.stdout))
        .files.map(({ path }) => path)
        .toSorted(),
    ).toEqual(paths);
  });

  it.each(NAMES)("the file %j is copied alone, byte for byte", async (name) => {
    const { ask, cwd } = await openComputer();
    expect(await ask("extract", "files", `names/${name}`)).toMatchObject({
      files: 1,
      bytes: 100,
      target: join(cwd, name),
    });
    expect(await readdir(cwd)).toEqual([name]);
    expect(await readFile(join(cwd, name))).toEqual(await readFile(join(original, "names", name)));
  });

  it("a whole claim is copied with its links, but without owners, setuid bits, and pipes", async () => {
    const { ask, cwd } = await openComputer();
    const expected = { files: NAMES.length + 6, skipped: ["deep [1]/pipe*"], target: join(cwd, "new/files") };
    expect(await ask("extract", "files", ".", "new", "--dry-run")).toMatchObject({
      ...expected,
      dryRun: true,
    });
    expect(await readdir(cwd)).toEqual([]);
    expect(await ask("extract", "files", ".", "new")).toMatchObject(expected);
    expect(await sh('diff -r --no-dereference "$@" || true', original, expected.target)).toBe(
      `Only in ${original}/deep [1]: pipe*`,
    );
    const stats = await lstat(join(expected.target, "deep [1]/large"));
    expect(stats).toMatchObject({ uid: 0, gid: 0, mode: 0o100755, mtime: new Date("2020-01-01") });
    expect([await readdir(join(cwd, "new")), await readdir(outside)]).toEqual([["files"], []]);
    expect(await ask("extract", "files", "deep [1]/empty")).toMatchObject({ files: 0 });
    expect(await readdir(join(cwd, "empty"))).toEqual([]);
  });

  it("replace no file, folder, or link", async () => {
    const { ask, cwd } = await openComputer();
    await writeFile(join(cwd, "report"), "mine");
    await symlink(join(outside, "new"), join(cwd, "large"));
    await symlink(outside, join(cwd, "names"));
    await mkdir(join(cwd, "locked"));
    for (const words of [
      ["report"],
      ["deep [1]/large"],
      ["names"],
      ["deep [1]/locked"],
      ["names/a", "report"],
    ])
      expect(await ask("extract", "files", ...words)).toMatchObject({ code: "command/usage" });
    expect(await readFile(join(cwd, "report"), "utf8")).toBe("mine");
    expect([await readdir(join(cwd, "locked")), await readdir(outside)]).toEqual([[], []]);
  });

  it("a link is copied as a link, and no path leads through it or out of the claim", async () => {
    const { ask, cwd } = await openComputer();
    await ask("extract", "files", "deep [1]/out");
    expect(await readlink(join(cwd, "out"))).toBe(outside);
    expect(await ask("extract", "files", "deep [1]/out/x")).toMatchObject({ code: "backup/not-found" });
    expect(await ask("extract", "files", "..")).toMatchObject({ code: "backup/not-found" });
    expect(await ask("extract", "files", "rep*")).toMatchObject({ code: "backup/not-found" });
  });

  it.each([
    ["a snapshot that has outlived its backup", nameOf(1), "first"],
    ["an older backup", nameOf(3), "third"],
    ["the file of an older backup", join(place, nameOf(3)), "third"],
  ])("come from %s", async (_, backup, text) => {
    const { run, cwd } = await openComputer();
    const from = backup.startsWith("/") ? [] : ["--from", place];
    expect(await run("extract", "files", "report", "--backup", backup, ...from)).toMatchObject({ exit: 0 });
    expect(await readFile(join(cwd, "report"), "utf8")).toBe(`${text}\n`);
  });

  it("a database has only its base backup, and says so", async () => {
    const { run, cwd } = await openComputer();
    expect((await run("files", "db-2", "--from", place)).stdout).toMatch(
      /shop\/db-1 .* base\.tar\n.*cannot be listed/s,
    );
    await run("extract", "db-2", "base.tar", "--from", place);
    expect((await readFile(join(cwd, "base.tar"))).equals(await readFile(join(root, "base.tar")))).toBe(true);
  });

  it.each([
    [["cache"], 'no volume "cache", only shop/files, shop/db-1, shop/db-2'],
    [["files", "--backup", nameOf(5)], `${nameOf(5)} contains no volume`],
  ])("of %j are not there, and the error says what is", async (words, reason) => {
    const { ask } = await openComputer();
    expect(await ask("files", ...words)).toMatchObject({
      code: "volume/not-found",
      message: expect.stringContaining(reason),
    });
  });

  it("with castle.yaml, a newer backup of a copy of the cluster is passed over", async () => {
    const { ask, cwd } = await openComputer();
    await sh("echo copy >$SHOP/files/report");
    await addBackup(
      6,
      { held: [await takeSnapshot("files")] },
      {
        ...ORIGIN,
        hypervisor: "lab:copy",
      },
    );
    await writeFile(join(cwd, "castle.yaml"), "castle: fort\nhypervisor: lab\n");
    expect(await ask("extract", "files", "report")).toMatchObject({ name: nameOf(4) });
    expect(await readFile(join(cwd, "report"), "utf8")).toBe("newest\n");
  });

  it("after a move, come from the former host's backups if the new ones lack them, and not from a lab's", async () => {
    const { ask, run, list } = await openComputer();
    await sh("mkdir $SHOP/photos $SHOP/mail; echo a >$SHOP/photos/a; echo b >$SHOP/mail/b");
    const held = [await takeSnapshot("photos"), await takeSnapshot("mail")];
    await addBackup(7, { held }, onHosts("proxmox:old"));
    await sh("rm $SHOP/mail/b");
    await addBackup(8, { held: [await takeSnapshot("mail")] }, onHosts("proxmox:new"));
    await addBackup(9, { held }, onHosts("lab:copy"));
    // As 0.6.0 recorded a claim that had moved without its data.
    await writeRecord(createFolderStorage(place), "fort", {
      ...held[1]!,
      backup: nameOf(7),
      taken: onDay(7).toISOString(),
      origin: addLineage(onHosts("proxmox:old")),
      awaitedBy: ["shop/mail on proxmox:new"],
    });
    expect(await list("photos")).toMatchObject({ name: nameOf(7), files: [{ path: "a" }] });
    expect(await list("mail")).toMatchObject({ name: nameOf(7), files: [{ path: "b" }] });
    expect((await run("files", "mail", "--from", place)).stderr).toContain(`add --backup ${nameOf(8)}`);
    expect(await ask("files", "photos", "--backup", nameOf(20))).toMatchObject({
      code: "backup/not-found",
      message: `There is no ${nameOf(20)} in ${place}`,
    });
  });

  it("damaged data leaves nothing behind", async () => {
    const { ask, cwd } = await openComputer();
    await sh(
      "dd if=/dev/zero of=$(find $RESTIC_REPOSITORY/data -size +2M) bs=1k seek=900 count=1 conv=notrunc",
    );
    expect(await ask("extract", "files", "deep [1]", "--backup", nameOf(4))).toMatchObject({
      code: "backup/damaged",
    });
    expect([await readdir(cwd), existsSync(join(outside, "new"))]).toEqual([[], false]);
  });
});
