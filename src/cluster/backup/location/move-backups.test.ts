import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, rename, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { beforeEach, expect, it, onTestFinished } from "vitest";
import { createComputer, createRoot } from "../../../../test/fixtures/checkouts.ts";
import { castle } from "../../../../test/fixtures/cli-context.ts";
import { offerBackupMove } from "./move-backups.ts";

beforeEach(createRoot);

const BACKUP = "fort-20260101T000000.000Z.castle-backup.age";
const FILES = [BACKUP, "fort.volumes/data/00/pack"];

async function addFiles(folder: string, names: readonly string[]): Promise<void> {
  for (const name of names) {
    await mkdir(dirname(join(folder, name)), { recursive: true });
    await writeFile(join(folder, name), name);
  }
}

async function open(spec = "") {
  const computer = await createComputer("laptop", spec);
  const [from, to] = [
    join(computer.cwd, "fort.backups"),
    join(computer.home, ".local/share/castle/backups/fort"),
  ];
  await addFiles(from, [...FILES, ".gitignore"]);
  const run = (...words: string[]) => castle({ cwd: computer.cwd, env: computer.env }, "backup", ...words);
  const isMoved = () => !existsSync(from) && FILES.every((name) => existsSync(join(to, name)));
  return { ...computer, from, to, run, isMoved };
}

it("reads the backups in the checkout until they are moved", async () => {
  const { run, to, isMoved } = await open();
  expect(await run("list")).toMatchObject({
    stdout: expect.stringContaining(BACKUP),
    stderr: expect.stringContaining("castle backup move"),
  });
  expect((await run("move", "--dry-run")).stdout).toContain("This would move");
  expect(existsSync(to)).toBe(false);
  expect((await run("move")).stdout).toContain(to);
  expect(isMoved()).toBe(true);
  expect(await run("list")).toMatchObject({ stdout: expect.stringContaining(BACKUP), stderr: "" });
  expect((await run("move")).stdout).toContain("Nothing to move");
});

it.each([
  ["from the start", []],
  ["during the copy", ["fort.incoming/fort.volumes/data/00/half"]],
  ["after the copy", FILES.map((name) => `fort/${name}`)],
])("moves them to another file system, with what a move leaves %s", async (_, leftovers) => {
  const { cwd, env, from } = await open();
  const data = await mkdtemp(join(existsSync("/dev/shm") ? "/dev/shm" : tmpdir(), "castle-data-"));
  onTestFinished(() => rm(data, { recursive: true }));
  const backups = join(data, "castle/backups");
  await addFiles(backups, leftovers);
  const run = (word: string) => castle({ cwd, env: { ...env, XDG_DATA_HOME: data } }, "backup", word);
  expect((await run("list")).stdout).toContain(BACKUP);
  expect((await run("move")).stdout).toContain("Moved");
  const files = (await readdir(backups, { recursive: true })).filter((name) => /age$|pack$|half$/.test(name));
  expect(files.toSorted()).toEqual(FILES.map((name) => `fort/${name}`));
  expect([existsSync(from), existsSync(join(cwd, ".castle/fort/moved-backups"))]).toEqual([false, false]);
});

it("waits for a backup that is running", async () => {
  const { run, from } = await open();
  await addFiles(from, ["fort.volumes/locks/1"]);
  expect((await run("move")).stderr).toContain("A backup is running");
});

it("does not merge two locations", async () => {
  const { run, from, to } = await open();
  await addFiles(to, [BACKUP.replace("0101", "0202")]);
  expect((await run("list")).stderr).toContain(`Those in ${to} are not used`);
  expect((await run("move")).stderr).toContain("cannot be merged");
  expect([await readdir(to), existsSync(from)]).toEqual([[BACKUP.replace("0101", "0202")], true]);
});

it("leaves a link, and a folder that castle.yaml names", async () => {
  const { run, from, cwd } = await open();
  await rename(from, join(cwd, "../nas"));
  await symlink("../nas", from);
  expect((await run("move")).stderr).toContain("is a link");
  const named = await createComputer("desktop", "backup: { to: fort.backups }");
  await addFiles(join(named.cwd, "fort.backups"), FILES);
  expect((await castle(named, "backup", "move")).stdout).toContain("Nothing to move");
});

it.each([true, false])("moves them if the answer on a terminal is yes: %s", async (answer) => {
  const computer = await open();
  await offerBackupMove({ ...(await computer.load()), ask: async () => answer });
  expect(computer.isMoved()).toBe(answer);
});
