import { existsSync } from "node:fs";
import { mkdir, readdir, rename, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { createComputer, createRoot } from "../../../test/fixtures/checkouts.ts";
import { castle } from "../../../test/fixtures/cli-context.ts";
import { offerBackupMove } from "./move-backups.ts";

vi.mock("node:fs/promises", { spy: true });
const actual = await vi.importActual<{ rename: typeof rename }>("node:fs/promises");

beforeEach(createRoot);
afterEach(() => void vi.mocked(rename).mockReset());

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

it.each([2, 3, 4])("resumes a move to another file system that stops at rename %d", async (last) => {
  const { run, from, to, isMoved } = await open();
  let count = 0;
  vi.mocked(rename).mockImplementation(async (source, target) => {
    if (!String(source).includes("backups")) return actual.rename(source, target);
    count += 1;
    const code = source === from && target === to ? "EXDEV" : count === last && "EIO";
    if (code !== false) throw Object.assign(new Error(code), { code, errno: -1 });
    return actual.rename(source, target);
  });
  await run("move");
  expect(isMoved()).toBe(last === 4);
  expect((await run("list")).stdout).toContain(BACKUP);
  await run("move");
  expect(isMoved()).toBe(true);
  expect(await readdir(dirname(to))).toEqual(["fort"]);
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
