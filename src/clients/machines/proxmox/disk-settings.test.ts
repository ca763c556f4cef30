import { expect, it } from "vitest";
import { fortressNode } from "../../../../test/fixtures/talos/castle.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { findDataDisks } from "./disk-settings.ts";

it.each([
  [
    "a disk was added in a lower slot",
    { stated: "scsi2", count: 1 },
    "sata0 scsi1 scsi2",
    { 1: "scsi2", 2: "sata0", 3: "scsi1" },
  ],
  ["the first disk was detached", { stated: "scsi1,scsi2", count: 2 }, "scsi2", { 2: "scsi2" }],
  ["that disk was also removed from `disks`", { stated: "scsi1,scsi2", count: 1 }, "scsi2", { 1: "scsi2" }],
  [
    "the first disk has moved to another slot",
    { stated: "scsi1,scsi2", count: 2 },
    "scsi2 virtio1",
    { 1: "virtio1", 2: "scsi2" },
  ],
])("finds the data disks of an adopted machine if %s", (_, { stated, count }, attached, expected) => {
  const node: CastleNode = {
    ...fortressNode("worker", 1),
    vmid: 302,
    disks: Array.from({ length: count }, () => ({ size: 50 })),
    adopted: { contract: "v1.11", platform: "nocloud", patches: [], vm: { disks: `scsi0,${stated}` } },
  };
  const disks = ["scsi0", ...attached.split(" ")].map((slot, index) => [slot, `tank:vm-302-disk-${index}`]);
  const options = { ...Object.fromEntries(disks), boot: "order=scsi0", tags: "castle.adopted" };
  expect(Object.fromEntries(findDataDisks(options, node))).toEqual(expected);
});
