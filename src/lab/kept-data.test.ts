import { mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { writeFileAtomic } from "../support/write-file.ts";
import { assignDiskImage } from "./hypervisor/inventory/data-disk.ts";
import { newRecord } from "./hypervisor/inventory/record.ts";
import { StateFile } from "./hypervisor/inventory/state-file.ts";
import { hasDataDisks, pruneLab, readKeptDisks } from "./kept-data.ts";

const volume = "local-lvm:vm-199-data-keep-data-1";
const machine = { ...newRecord(100, "pve2"), options: { scsi30: `${volume},wwn=0x5000636173746c65` } };
let state: string;

const open = () => StateFile.open(join(state, "hypervisor.json"));
const findImage = async () => (await assignDiskImage(await open(), machine))?.file ?? "";

beforeEach(async () => {
  state = await mkdtemp(join(tmpdir(), "castle-kept-"));
  const file = await open();
  const disk = { host: "pve2", content: "images", format: "raw", size: 2 * 1024 ** 3, created: 0 } as const;
  file.state.vms.set(100, machine).set(199, { ...newRecord(199, "pve1"), options: { name: "keep.storage" } });
  file.state.volumes = [
    { ...disk, vmid: 100, volid: "local-lvm:vm-100-disk-0" },
    { ...disk, vmid: 199, volid: volume },
  ];
  await file.save();
  await writeFileAtomic(await findImage(), "rows");
  for (const name of ["lab.json", "relays.json", "machines/100/disk", "git/login"]) {
    await writeFileAtomic(join(state, name), "");
  }
});
afterEach(() => rm(state, { recursive: true }));

test.each([
  [true, ["data-disks", "git", "hypervisor.json"]],
  [false, ["data-disks", "hypervisor.json"]],
])("a pruned lab keeps its data disks and their holder (content: %s)", async (keepContent, names) => {
  await pruneLab({ state }, keepContent);
  expect((await readdir(state)).sort()).toEqual(names);
  expect([...(await open()).state.vms.keys()]).toEqual([199]);
  expect(await readFile(await findImage(), "utf8")).toBe("rows");
  expect(await readKeptDisks({ state }, "keep")).toEqual([
    { node: "keep-data-1", host: "pve2", volume, size: 2 },
  ]);
  expect(await readKeptDisks({ state }, "other")).toEqual([]);
});

test("an image is deleted with its volume", async () => {
  const file = await open();
  file.state.volumes = [];
  await file.save();
  expect(await hasDataDisks({ state })).toBe(false);
});

test("an image survives the loss of the inventory", async () => {
  await rm(join(state, "hypervisor.json"));
  await pruneLab({ state }, false);
  expect(await hasDataDisks({ state })).toBe(true);
});
