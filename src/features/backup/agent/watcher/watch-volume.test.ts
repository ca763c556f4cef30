import { mkdir, mkdtemp, readdir, rename, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { VOLUME } from "../../../../../test/fixtures/backup-history.ts";
import { isWiped } from "../../../../cluster/backup/files/data-loss.ts";
import { WatchedVolume } from "./watch-volume.ts";

const probe = await mkdtemp(join(tmpdir(), "castle-births-"));
const hasBirths = (await stat(probe)).birthtimeMs > 0;
await rm(probe, { recursive: true });

async function fill(folder: string, files: number) {
  await mkdir(join(folder, "base"), { recursive: true });
  for (let index = 0; index < files; index++) await writeFile(join(folder, `base/${index}`), "data");
}

async function replace(file: string) {
  await writeFile(`${file}.new`, "data");
  await rename(`${file}.new`, file);
}

async function wipe(folder: string) {
  for (const name of await readdir(folder)) await rm(join(folder, name), { recursive: true });
  await fill(folder, 10);
}

async function recreate(folder: string) {
  await rm(folder, { recursive: true });
  await fill(folder, 10);
}

async function open(files: number) {
  const root = await mkdtemp(join(tmpdir(), "castle-births-"));
  onTestFinished(() => rm(root, { recursive: true }));
  const folder = join(root, "volume");
  await fill(folder, files);
  const read = async (isShare = false) => {
    const { births } = await new WatchedVolume(folder).begin({ isShare });
    return { ...VOLUME, files, births };
  };
  return { folder, read };
}

describe.skipIf(!hasBirths)("the identity of a volume", () => {
  it.each<[string, number, (folder: string) => Promise<void>, boolean]>([
    ["is overwritten in place", 10, (folder) => fill(folder, 10), false],
    ["has one of its files replaced", 10, (folder) => replace(join(folder, "base/0")), false],
    ["has its only file replaced", 1, (folder) => replace(join(folder, "base/0")), false],
    ["is wiped in place, and initialized again", 10, wipe, true],
    ["is created again", 1, recreate, true],
  ])("that %s", async (_, files, change, expected) => {
    const { folder, read } = await open(files);
    const before = await read();
    await change(folder);
    expect(isWiped(await read(), before)).toBe(expected);
  });

  it("is new after a restore, which is no loss, but a later wipe is one", async () => {
    const { folder, read } = await open(10);
    const before = await read();
    await recreate(folder);
    const filledAt = Math.floor(Date.now() / 1000);
    const restored = { ...(await read()), filledAt };
    expect(restored.births?.folder).not.toBe(before.births?.folder);
    expect(isWiped(restored, before)).toBe(false);
    await expect.poll(() => Date.now()).toBeGreaterThan((filledAt + 1.1) * 1000);
    await wipe(folder);
    const wiped = { ...(await read()), filledAt };
    expect([isWiped(wiped, before), isWiped(wiped, restored)]).toEqual([true, true]);
  });

  it("is not read from a file server", async () => {
    expect((await (await open(1)).read(true)).births).toBeUndefined();
  });
});
