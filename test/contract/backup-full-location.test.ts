import { randomBytes } from "node:crypto";
import { mkdir, mkdtemp, readdir, rm, statfs, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { run } from "../../src/support/run.ts";
import { canRunLab } from "../fixtures/parts.ts";
import {
  backUp,
  command,
  fill,
  listSnapshots,
  root,
  runRestic,
  setUp,
  snapshotOf,
  succeed,
  useLocation,
} from "./backup/folder-cluster.ts";

beforeEach(setUp);

/** @returns a folder with a file system of this size, or its parent if `subfolder` is given */
async function mountTmpfs(size: string, subfolder = "") {
  const folder = await mkdtemp(join(tmpdir(), "castle-full-"));
  const mountPoint = join(folder, subfolder);
  await mkdir(mountPoint, { recursive: true });
  await run("mount", ["-t", "tmpfs", "-o", `size=${size}`, "tmpfs", mountPoint]);
  onTestFinished(() => run("umount", [mountPoint]).then(() => rm(folder, { recursive: true })));
  return folder;
}

/** Two backups, of which the older one has 2 MB of its own in a pack of 6 MB. */
async function backUpMixedData() {
  await fill("photos", 60, 1e5);
  await backUp({});
  const photos = join(root, "w1/volumes/home/photos");
  for (const name of (await readdir(photos)).slice(40)) await rm(join(photos, name));
  await backUp({});
}

async function mountSmall() {
  const folder = await mountTmpfs("8m");
  useLocation(folder);
  const fillUp = () =>
    writeFile(join(folder, randomBytes(4).toString("hex")), Buffer.alloc(9e6)).catch(() => undefined);
  const readFree = () => statfs(folder).then(({ bavail, bsize }) => bavail * bsize);
  return { folder, fillUp, readFree };
}

describe.skipIf(!canRunLab)("a full location", { timeout: 180_000 }, () => {
  it("is freed without a cluster, and keeps the last full copy", async () => {
    const { folder, fillUp, readFree } = await mountSmall();
    await fill("photos", 20);
    await fill("films", 1, 2e6);
    const full = await backUp({});
    await fill("photos", 0);
    for (const _ of [1, 2]) await fill("films", 1, 2e6).then(() => backUp({}));
    await fill("films", 1, 3e6);
    const hint = expect.stringContaining("castle backup prune");
    await expect(backUp()).rejects.toMatchObject({ code: "backup/place", hint });
    expect(await readdir(join(folder, "fort.volumes/locks"))).toEqual([]);
    await succeed(`backup prune --to ${folder}`);
    await fillUp();
    await expect(backUp()).rejects.toMatchObject({ code: "backup/place", hint });
    expect(await readFree()).toBe(0);
    expect((await command(`backup prune --to ${folder}`)).stderr).toMatch(/too little room.*\n.*--keep N/);
    await succeed(`backup prune --to ${folder} --keep 1`);
    expect(await readFree()).toBeGreaterThan(3.9e6);
    expect((await backUp()).volumes?.missing).toEqual([]);
    expect(await listSnapshots()).toContain(snapshotOf(full));
    await runRestic("check", "--read-data");
  });

  it("says so if unused data is mixed with data that it has no room to copy", async () => {
    const { folder, fillUp } = await mountSmall();
    await backUpMixedData();
    await fillUp();
    const { exit = 0, stderr } = await command(`backup prune --to ${folder} --keep 1`);
    expect([exit, stderr]).toEqual([
      0,
      expect.stringMatching(/too little room for restic to delete [\d.]+ MiB/),
    ]);
  });

  it("says so if a quota leaves less room than the file system reports", async () => {
    const folder = await mountTmpfs("8m", "fort.volumes");
    useLocation(folder);
    await backUpMixedData();
    const { exit = 0, stderr } = await command(`backup prune --to ${folder} --keep 1`);
    expect([exit, stderr]).toEqual([0, expect.stringContaining(`${folder} has too little room`)]);
    await runRestic("check", "--read-data");
  });

  it("is not blamed if the temporary folder is full", async () => {
    await backUpMixedData();
    const TMPDIR = await mountTmpfs("1m");
    const { exit = 0, stderr } = await command("backup prune --keep 1", { TMPDIR });
    expect([exit, stderr]).toEqual([
      0,
      expect.stringMatching(/temporary folder has too little room.*\n.*TMPDIR/),
    ]);
  });

  it("is not reported after the last snapshot is deleted", async () => {
    await fill("photos", 1);
    await backUp();
    await runRestic("forget", "latest");
    const { exit = 0, stderr } = await command("backup prune");
    expect([exit, stderr]).toEqual([0, expect.not.stringContaining("too little room")]);
  });

  it("is freed if there is no room for a second index, once the owner agrees", async () => {
    const { folder, fillUp, readFree } = await mountSmall();
    for (const _ of [1, 2]) await fill("photos", 3_000, 500).then(() => backUp({}));
    await fillUp();
    const refused = await command(`backup prune --to ${folder} --keep 1`);
    expect(refused.stderr).toMatch(/no room for a second index.*\n.*--yes/);
    await runRestic("check", "--read-data", "--no-lock");
    await succeed(`backup prune --to ${folder} --keep 1 --yes`);
    expect(await readFree()).toBeGreaterThan(1.5e6);
    await runRestic("check", "--read-data");
  });

  it("names the repair if deleting the index frees no space", async () => {
    const { folder, fillUp } = await mountSmall();
    for (const _ of [1, 2]) await fill("photos", 3_000, 500).then(() => backUp({}));
    // Hard links keep deleted files, as the snapshots of a NAS do.
    await mkdir(join(folder, ".snapshot"));
    await run("cp", [
      "-al",
      ...["data", "index"].map((name) => join(folder, "fort.volumes", name)),
      join(folder, ".snapshot"),
    ]);
    await fillUp();
    const { exit, stderr } = await command(`backup prune --to ${folder} --keep 1 --yes`);
    expect(exit).toBeGreaterThan(0);
    expect(stderr).toMatch(/No volume can be restored.*\n.*castle volumes restic .*-- repair index/);
    await rm(join(folder, ".snapshot"), { recursive: true });
    await succeed(/castle (volumes restic .*)/.exec(stderr)?.[1] ?? "");
    await runRestic("check", "--read-data");
  });
});
