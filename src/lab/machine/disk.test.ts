import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { emptyDisk, fillDisk } from "./disk.ts";

let folder: string;
let disk: string;
let rootfs: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-disk-"));
  disk = join(folder, "disk");
  rootfs = join(folder, "rootfs");
  await mkdir(join(rootfs, "opt/cni/bin"), { recursive: true });
  await mkdir(join(rootfs, "var/log"), { recursive: true });
  await writeFile(join(rootfs, "opt/cni/bin/bridge"), "plugin");
});
afterEach(() => rm(folder, { recursive: true }));

test("a new disk holds the image's folders, and partitions that the installer formats are empty", async () => {
  await fillDisk(disk, rootfs);
  expect(await readFile(join(disk, "opt/cni/bin/bridge"), "utf8")).toBe("plugin");
  expect(await readdir(join(disk, "var"))).toEqual([]);
  expect(await readdir(join(disk, "etc/kubernetes"))).toEqual([]);
});

test("a filled disk is never filled again", async () => {
  await fillDisk(disk, rootfs);
  await writeFile(join(disk, "opt/cni/bin/bridge"), "changed");
  await fillDisk(disk, rootfs);
  expect(await readFile(join(disk, "opt/cni/bin/bridge"), "utf8")).toBe("changed");
});

test("a partial disk from an interrupted fill is discarded", async () => {
  await mkdir(join(folder, "disk.partial/opt/half"), { recursive: true });
  await fillDisk(disk, rootfs);
  expect(await readdir(join(disk, "opt"))).toEqual(["cni"]);
});

test("an emptied disk is filled from the image again, and emptying twice is the same as once", async () => {
  await fillDisk(disk, rootfs);
  await writeFile(join(disk, "var/etcd"), "data");
  await emptyDisk(disk);
  await emptyDisk(disk);
  await fillDisk(disk, rootfs);
  expect(await readdir(join(disk, "var"))).toEqual([]);
  expect(await readdir(folder)).toEqual(["disk", "rootfs"]);
});

test("a different system replaces only the system's files on a filled disk", async () => {
  await fillDisk(disk, rootfs);
  const own = {
    "opt/cni/bin/cilium-cni": "the user's plugin",
    "etc/cni/net.d/05-cilium.conflist": "the user's network",
    "system/state/config.yaml": "the node's configuration",
    "var/lib/etcd": "data",
  };
  for (const [path, content] of Object.entries(own)) {
    await mkdir(dirname(join(disk, path)), { recursive: true });
    await writeFile(join(disk, path), content);
  }
  const newer = join(folder, "newer");
  await mkdir(join(newer, "opt/cni/bin"), { recursive: true });
  await mkdir(join(newer, "var/lib"), { recursive: true });
  await writeFile(join(newer, "opt/cni/bin/bridge"), "newer plugin");
  await writeFile(join(newer, "var/lib/etcd"), "the image's");
  await fillDisk(disk, newer);
  expect(await readFile(join(disk, "opt/cni/bin/bridge"), "utf8")).toBe("newer plugin");
  for (const [path, content] of Object.entries(own))
    expect(await readFile(join(disk, path), "utf8")).toBe(content);
  await fillDisk(disk, rootfs);
  expect(await readFile(join(disk, "opt/cni/bin/bridge"), "utf8")).toBe("plugin");
});
