import { rm } from "node:fs/promises";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { describeChange } from "../../src/clients/machines/plan.ts";
import { listExtraDisks } from "../../src/clients/machines/proxmox/foreign-devices.ts";
import { withProxmox } from "../../src/clients/machines/proxmox/proxmox-client.ts";
import type { CastleNode } from "../../src/spec/castle.ts";
import { part } from "../fixtures/parts.ts";
import { testCastle, withExtensions } from "./infra-castle.ts";
import {
  createVolume,
  editMachine,
  type TestProxmox,
  readOptions,
  startProxmox,
} from "./infra-hypervisor.ts";
import { talosImage } from "../../src/clients/machines/proxmox/image.ts";

const [plain] = testCastle().nodes;
if (plain === undefined) throw new Error("the castle has nodes");
const card = { mac: "BC:24:11:00:09:01", bridge: "vmbr1", dhcp: true };
let node: CastleNode = {
  ...plain,
  vmid: 64_201_100,
  datastore: "fast",
  machine: "q35",
  firmware: "uefi",
  disks: [{ size: 10 }],
  nics: [{ ...card, vlan: 40, mtu: 9000 }],
  pci: [{ mapping: "iGPU", pcie: true }],
  usb: [{ mapping: "zigbee" }],
};
let proxmox: TestProxmox;
let foreign: Record<string, unknown> = {};

const open = (edit: Partial<CastleNode> = {}) =>
  proxmox.terraform(testCastle({ nodes: [{ ...node, ...edit }] }));
const listImages = () => withProxmox(proxmox.connection, (client) => client.images("pve1", "local"));

/** Applies an edit, which must wait until the machine is off. @returns what the plan said */
async function change(edit: Partial<CastleNode>): Promise<readonly string[]> {
  node = { ...node, ...edit };
  const before = await readOptions(proxmox, node);
  const { updates } = await open().apply();
  expect(updates).toMatchObject([{ restarts: true }]);
  expect(await readOptions(proxmox, node)).toEqual(before);
  await proxmox.lab.task("POST", `nodes/pve1/qemu/${node.vmid}/status/shutdown`);
  await open().apply();
  expect(await open().plan()).toMatchObject({ clean: true });
  expect(await readOptions(proxmox, node)).toMatchObject(foreign);
  return updates.flatMap((update) => describeChange(update).split(", "));
}

beforeAll(async () => {
  proxmox = await startProxmox(await part("terraform-provider-proxmox"), { hasAnyHardware: true });
});
afterAll(() => proxmox.lab.remove());

describe("a machine with devices, step by step", () => {
  it("is created as the spec says, and boots only from its system disk", async () => {
    await open().apply();
    expect(await open().plan()).toMatchObject({ clean: true, foreignDevices: [] });
    const options = await readOptions(proxmox, node);
    expect(options).toMatchObject({ bios: "ovmf", boot: "order=scsi0", usb0: "mapping=zigbee,usb3=0" });
    expect(options["efidisk0"]).toMatch(/^fast:.*efitype=4m,pre-enrolled-keys=0/);
    expect(options["hostpci0"]).toContain("mapping=iGPU,pcie=1,rombar=1");
    expect(proxmox.lab.driver.machines.get(node.vmid)).toMatchObject({
      config: { cards: [{}, { vlan: 40, mtu: 9000 }] },
    });
  });

  it("gets larger disks and more devices beside those of others, also without Terraform's state", async () => {
    const volume = await createVolume(proxmox, "pve1", 9999, "pvc");
    await editMachine(proxmox, node, {
      scsi2: volume,
      scsi3: "local-lvm:1",
      net2: "virtio,bridge=vmbr0",
      usb1: "mapping=ups",
    });
    const { scsi2, scsi3, net2, usb1 } = await readOptions(proxmox, node);
    foreign = { scsi2, scsi3, net2, usb1 };
    await rm(proxmox.directory, { recursive: true });
    expect(
      await change({
        cpuType: "host",
        disk: 30,
        disks: [{ size: 20 }, { size: 5, datastore: "slow" }],
        nics: [card, { ...card, mac: "BC:24:11:00:09:02" }],
        pci: [{ mapping: "hba" }, ...node.pci],
        usb: [{ mapping: "ups", usb3: true }, { mapping: "zwave" }],
      }),
    ).toEqual([
      "CPU type x86-64-v2-AES → host",
      "disk size 20G → 30G",
      "data disk 1 size 10G → 20G",
      "data disk 2 none → 5G on slow",
      `net1 virtio=${card.mac},bridge=vmbr1,tag=40,mtu=9000 → virtio=${card.mac},bridge=vmbr1`,
      "net3 none → virtio=BC:24:11:00:09:02,bridge=vmbr1",
      "hostpci1 none → mapping=hba",
      "usb0 mapping=zigbee → mapping=zwave",
    ]);
  });

  it("moves its own disks to another datastore", async () => {
    expect(await change({ datastore: "new" })).toEqual(
      ["cloud-init", "EFI disk", "disk", "data disk 1"].map((name) => `${name} storage fast → new`),
    );
  });

  it("refuses a smaller data disk and another firmware, and stays on its host", async () => {
    const { refusal, notes, updates } = await open({
      disks: [{ size: 19 }, { size: 5 }],
      firmware: "bios",
      host: "pve2",
      datastore: "only-there",
      pci: [...node.pci, { mapping: "only-there" }],
    }).plan();
    expect(refusal).toMatch(/data disk 1 .* cannot shrink from 20G to 19G; .* castle replace fortress-cp-1/);
    expect(updates).toEqual([]);
    expect(notes).toEqual([expect.stringMatching(/stays on pve1.*migrate VM \d+ to pve2/)]);
  });

  it("loses its own cards and devices, but no disk and no device that took their place", async () => {
    proxmox.lab.editAsRoot(node.vmid, { hostpci1: "mapping=other" });
    foreign = { ...foreign, hostpci1: "mapping=other" };
    await open().apply();
    await change({ machine: "i440fx", disks: [], nics: [], pci: [], usb: [] });
    const options = await readOptions(proxmox, node);
    const devices = Object.keys(options).filter((key) => /^(net|hostpci|usb)\d/.test(key));
    expect(devices.sort()).toEqual(["hostpci1", "net0", "net2", "usb1"]);
    expect(options).toMatchObject({ machine: "pc", tags: "castle;castle-fortress;controlplane" });
    expect(JSON.stringify(proxmox.events)).toContain(`qm disk unlink ${node.vmid} --idlist scsi4`);
  });

  it("names the data disks that its deletion destroys", async () => {
    const context = { report: () => undefined, signal: new AbortController().signal };
    const disks = await withProxmox(proxmox.connection, (client) =>
      listExtraDisks(client, { ...node, tags: [] }, context),
    );
    expect(new Set(disks.map(({ key }) => key))).toEqual(new Set(["scsi1", "scsi3", "scsi4"]));
  });

  it("keeps its image when an extension moves between the node and talos.extensions", async () => {
    const extensions = ["siderolabs/i915"];
    await open({ extensions }).apply();
    const images = await listImages();
    expect(images).toHaveLength(1);
    for (const terraform of [
      proxmox.terraform(withExtensions(testCastle({ nodes: [node] }), extensions)),
      open({ extensions }),
    ]) {
      expect(await terraform.apply()).toMatchObject({ creates: [], destroys: [] });
      expect(await listImages()).toEqual(images);
    }
    await open().destroy();
    expect(await listImages()).toEqual([]);
  });
});

it.each<[string, Partial<CastleNode>]>([
  ["a machine", {}],
  ["a successor", { adopted: { contract: "v1.11", platform: "metal", patches: [], isSuccessor: true } }],
])("%s with secure boot gets a TPM and the signed image", async (_, settings) => {
  const secure: CastleNode = {
    ...plain,
    ...settings,
    vmid: 64_201_150,
    machine: "q35",
    firmware: "uefi",
    secureBoot: true,
  };
  const own = await startProxmox(await part("terraform-provider-proxmox"), { hasAnyHardware: true });
  onTestFinished(() => own.lab.remove());
  const castle = testCastle({ nodes: [secure] });
  await own.terraform(castle).apply();
  expect(await own.terraform(castle).plan()).toMatchObject({ clean: true, foreignDevices: [] });
  const options = await readOptions(own, secure);
  expect(options["tpmstate0"]).toMatch(/size=4M,version=v2\.0/);
  expect(options["efidisk0"]).toContain("pre-enrolled-keys=0");
  expect(
    JSON.stringify(await withProxmox(own.connection, (client) => client.images("pve1", "local"))),
  ).toContain(talosImage(castle, secure).baseName);
});
