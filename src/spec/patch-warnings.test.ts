import { expect, it } from "vitest";
import { parse } from "yaml";
import { fortress, fortressNode } from "../../test/fixtures/talos/castle.ts";
import type { CastleNode } from "./castle.ts";
import { findPatchWarnings } from "./patch-warnings.ts";

const worker = fortressNode("worker", 1);
const card = (fields: string) => `machine: { network: { interfaces: [{ ${fields} }] } }`;
const volume = (match: string) =>
  `{ kind: UserVolumeConfig, provisioning: { diskSelector: { match: "${match}" } } }`;

function warn(patch: string, node: Partial<CastleNode> = {}) {
  const patches = [{ content: parse(patch), origin: { path: [], file: "a.yaml", line: 3 } }];
  return findPatchWarnings({ ...fortress, nodes: [{ ...worker, ...node, patches }] });
}

it.each([
  ["volume-without-disk", volume("!system_disk")],
  ["volume-without-disk", "machine: { disks: [{ device: /dev/sdb }] }"],
  ["kernel-args-ignored", "[{ op: add, path: /machine/install/extraKernelArgs/-, value: quiet }]"],
  ["patch-adds-address", card("interface: eth0, addresses: [192.168.1.9/24]")],
  ["patch-adds-address", card("deviceSelector: { physical: true }, dhcp: true")],
  ["patch-adds-address", "{ kind: LinkConfig, name: lan, addresses: [{ address: 192.168.1.9/24 }] }"],
  ["patch-adds-gateway", "{ kind: LinkConfig, name: eth0, routes: [{ gateway: 192.168.1.9 }] }"],
  ["patch-adds-vip", "{ kind: Layer2VIPConfig, name: 192.168.1.9, link: eth0 }"],
  ["patch-adds-etcd-subnet", "cluster: { etcd: { advertisedSubnets: [10.0.0.0/24] } }"],
  ["patch-adds-kubelet-subnet", "machine: { kubelet: { nodeIP: { validSubnets: [fd00::/64] } } }"],
  ["patch-pins-installer", "machine: { install: { image: installer } }"],
  ["patch-pins-version", "{ apiVersion: v1alpha1, kind: KubeletConfig, image: kubelet:v1.20.0 }"],
  ["patch-restricted-on-worker", "machine: { nodeLabels: { node-role.kubernetes.io/db: '' } }"],
])("warns %s of %s", (id, patch) => {
  expect(warn(patch)).toMatchObject([{ id, message: expect.stringMatching(/^a\.yaml:3: /) }]);
});

it.each([
  volume("system_disk"),
  card(`interface: eth0, mtu: 9000, addresses: [${worker.address}/24], routes: [{ gateway: 192.168.1.1 }]`),
  card("interface: eth1, dhcp: true, addresses: [10.0.40.1/24]"),
  "machine: { nodeLabels: { topology.kubernetes.io/zone: attic } }",
])("does not warn of %s", (patch) => {
  expect(warn(patch)).toEqual([]);
});

it("does not warn of a volume on a node with a second disk", () => {
  expect(warn(volume("!system_disk"), { disks: [{ size: 10 }] })).toEqual([]);
});

it.each([
  volume("!system_disk"),
  volume("disk.transport == 'nvme'"),
  "{ kind: UserVolumeConfig, volumeType: disk }",
  "machine: { disks: [{ device: /dev/sdb }] }",
  "{ kind: SwapVolumeConfig, provisioning: { minSize: 1GiB, diskSelector: { match: system_disk } } }",
])("assumes nothing about the disks of a physical machine for %s", (patch) => {
  expect(warn(patch, { driver: "qemu" })).toHaveLength(1);
  expect(warn(patch, { metal: {} })).toEqual([]);
});

it.each([
  ["install-disk-ignored", "machine: { install: { disk: /dev/sda } }"],
  ["install-disk-ignored", "machine: { install: { diskSelector: { size: '>= 1GB' } } }"],
  ["volume-not-encrypted", volume("!system_disk")],
])("warns %s of %s, but not for a container", (id, patch) => {
  const patches = [{ content: parse(patch), origin: { path: [] } }];
  const warnOf = (node: Partial<CastleNode>) =>
    findPatchWarnings({
      ...fortress,
      disks: { encryption: { key: "static", state: false } },
      nodes: [{ ...worker, ...node, disks: [{ size: 10 }], patches }],
    });
  expect(warnOf({ driver: "qemu" })).toMatchObject([{ id }]);
  expect(warnOf({})).toEqual([]);
});

it.each([
  [true, "UserVolumeConfig", "diskSelector: { match: system_disk }, maxSize: 10GiB"],
  [true, "SwapVolumeConfig", "diskSelector: { match: 'true' }, minSize: 2 GB"],
  [true, "VolumeConfig", "maxSize: 1GiB"],
  [false, "UserVolumeConfig", "diskSelector: { match: system_disk }, minSize: 2GiB"],
  [false, "VolumeConfig", "diskSelector: { match: disk.rotational }, maxSize: 1GiB"],
  [false, "VolumeConfig", "minSize: 1GiB"],
  [false, "VolumeConfig", "minSize: 1GiB, maxSize: 2002MiB"],
  [false, "VolumeConfig", "maxSize: 50%"],
])("warns (%s) that a BIOS machine may not boot with a %s of %s", (isWarned, kind, provisioning) => {
  const patch = `{ kind: ${kind}, provisioning: { ${provisioning} } }`;
  expect(warn(patch, { driver: "qemu" }).map(({ id }) => id)).toEqual(isWarned ? ["volume-breaks-boot"] : []);
  expect(warn(patch, { driver: "qemu", firmware: "uefi" })).toEqual([]);
});
