import { mkdir, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { execa } from "execa";
import { beforeEach, describe, expect, it } from "vitest";
import { createComputer, createRoot, FIRST } from "../../../../test/fixtures/checkouts.ts";
import { castle } from "../../../../test/fixtures/cli-context.ts";
import { quoteForShell } from "../../../support/quote.ts";
import { findBackupFile } from "../find-backups.ts";

beforeEach(createRoot);

const BACKUP = "fort-20260101T000000.000Z.castle-backup.age";

async function addBackup(folder: string): Promise<void> {
  await mkdir(folder, { recursive: true });
  await writeFile(join(folder, BACKUP), "");
}

async function open(to?: string) {
  const computer = await createComputer("it's mine", to && `backup: { to: ${JSON.stringify(to)} }`);
  const run = (...words: string[]) => castle({ cwd: computer.cwd, env: computer.env }, ...words);
  return { ...computer, run };
}

describe.each([
  "nfs://nas.lan/backups",
  "smb://nas/share",
  "S3://bucket/fort",
  "nas:/volume1",
  "me@nas.lan:backups",
  "192.168.1.10:22/backups",
  String.raw`\\nas\share`,
  "~me/backups",
  "$HOME/backups",
  `\${HOME}/backups`,
])("%s", (place) => {
  it("is refused as a flag, and in a backup's path", async () => {
    const { run } = await open();
    for (const words of [
      ["backup", "--to", place],
      ["backup", "list", "--from", place],
      ["restore", `${place}/${BACKUP}`],
    ])
      expect(await run(...words)).toMatchObject({ exit: 1, stderr: expect.stringContaining("backup/place") });
  });

  it("in castle.yaml stops only validate and backups, and gets no folder", async () => {
    const { run, put, cwd } = await open(place);
    await put(FIRST);
    expect(await run("validate")).toMatchObject({ exit: 2, stderr: expect.stringContaining(":3:") });
    expect((await run("backup")).stderr).toContain("backup/place");
    expect(await run("backup", "list")).toMatchObject({ exit: 0, stderr: expect.stringContaining(place) });
    expect((await run("secrets", "sync")).exit).toBe(0);
    expect((await readdir(cwd)).filter((name) => !/castle|secrets/.test(name))).toEqual([]);
  });

  it("is still read if its folder has backups", async () => {
    const { run, cwd } = await open(place);
    await addBackup(join(cwd, place));
    const { stdout, stderr } = await run("backup", "list");
    expect(stdout).toContain(BACKUP);
    expect(stderr).toContain("mv '/");
    expect(await run("validate")).toMatchObject({ exit: 0, stdout: expect.stringContaining("mv '/") });
    expect((await run("backup", "verify", "--dry-run", `${place}/${BACKUP}`)).stdout).toContain(cwd);
  });
});

it.each(["s3:/bucket", "//nas/share", "smb://me:hunter2@nas/share"])(
  "--from %s is refused",
  async (place) => {
    const { exit, stderr } = await (await open()).run("backup", "list", "--from", place);
    expect(exit).toBe(1);
    expect(stderr).not.toContain("hunter2");
  },
);

it.each(["./nas:/path", "before-2026-01-04T10:00:00", "a/b:c", "./~"])("%s is a folder", async (place) => {
  const { run, cwd } = await open(place);
  expect(await run("backup", "list")).toMatchObject({
    stdout: expect.stringContaining(join(cwd, place)),
    stderr: "",
  });
});

it("~ is the home folder", async () => {
  const { run, load, home } = await open("~/backups");
  await addBackup(join(home, "backups"));
  expect(await run("backup", "list")).toMatchObject({ stdout: expect.stringContaining(BACKUP), stderr: "" });
  expect((await findBackupFile(await load(), `~/backups/${BACKUP}`))?.argument).toBe(
    quoteForShell(join(home, "backups", BACKUP)),
  );
});

it("backups in a folder named ~ are read until the warning's command has moved them", async () => {
  const { run, cwd, home, env } = await open("~/my/backups");
  await addBackup(join(cwd, "~/my/backups"));
  const { stdout, stderr } = await run("backup", "list");
  expect(stdout).toContain(BACKUP);
  await execa("sh", ["-c", /mkdir .*/.exec(stderr)?.[0] ?? "false"], { env: { HOME: env.HOME } });
  expect(await run("backup", "list")).toMatchObject({ stdout: expect.stringContaining(BACKUP), stderr: "" });
  expect(await readdir(join(home, "my/backups"))).toEqual([BACKUP]);
  expect(await readdir(cwd)).not.toContain("~");
});

it("two folders with backups are not merged", async () => {
  const { run, cwd, home } = await open("~/backups");
  for (const root of [join(cwd, "~"), home]) await addBackup(join(root, "backups"));
  expect((await run("backup", "list")).stderr).toMatch(/mv \S.* NEW_FOLDER/);
});
