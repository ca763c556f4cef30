import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { acquireClone } from "./cached-clone.ts";

const REMOTE = { url: "https://git.lan/castle.git", branch: "main" };

let root: string;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), "castle-kept-"));
});
afterEach(() => rm(root, { recursive: true, force: true }));

async function leave(text: string, remote = REMOTE) {
  const copy = await acquireClone(root, remote);
  await mkdir(copy.folder, { recursive: true });
  await writeFile(join(copy.folder, "HEAD"), text);
  return copy;
}

const found = async (remote = REMOTE) => {
  const copy = await acquireClone(root, remote);
  return readFile(join(copy.folder, "HEAD"), "utf8").catch(() => undefined);
};

test("a released clone is reused by the next run on the same branch", async () => {
  await (await leave("first")).release();
  expect(await readdir(root)).toHaveLength(1);
  expect(await found({ ...REMOTE, branch: "other" })).toBeUndefined();
  expect(await found()).toBe("first");
});

test("a concurrent run gets an empty clone, and only one of two released clones is kept", async () => {
  const first = await leave("first");
  const second = await leave("second");
  await first.release();
  await second.release();
  expect(await readdir(root)).toHaveLength(1);
  expect(await found()).toBe("first");
});

test("a clone that was not released is not reused", async () => {
  await leave("cut off");
  expect(await found()).toBeUndefined();
});

test("a clone with too many loose objects is deleted on release", async () => {
  const worn = await leave("worn");
  const objects = join(worn.folder, "objects", "17");
  await mkdir(objects, { recursive: true });
  for (let count = 0; count < 28; count += 1) await writeFile(join(objects, String(count)), "");
  await worn.release();
  expect(await readdir(root)).toEqual([]);
});

test("other users cannot read a cached clone", async () => {
  const { folder } = await acquireClone(join(root, "new"), REMOTE);
  expect((await stat(join(folder, ".."))).mode & 0o077).toBe(0);
  expect((await stat(join(root, "new"))).mode & 0o077).toBe(0);
});
