import { describe, expect, it } from "vitest";
import { parseCastle } from "../../../../test/fixtures/proxmox-spec.ts";
import { describeImage, formatCustomization, installerRepository } from "../../talos/schematic.ts";
import { listImages } from "./image.ts";
import { findConflicts } from "./machine-settings.ts";
import { known } from "../../../spec/known.ts";

const PROXMOX = `castle: home
hypervisor: { proxmox: { endpoint: "https://pve.invalid:8006", node: pve } }
network: { cidr: 192.0.2.0/24, gateway: 192.0.2.1 }`;
const LAB = "castle: home\nhypervisor: lab";

const parse = (workers: string, rest = "", head = PROXMOX) =>
  parseCastle(`${head}
nodes:
  controlPlanes: { count: 1, ${head === PROXMOX ? "from: 192.0.2.11" : ""} }
  workers: { count: 1, ${head === PROXMOX ? "from: 192.0.2.21," : ""} ${workers} }
${rest}
`);
const listSecure = (...args: Parameters<typeof parse>) =>
  parse(...args).nodes.map(({ secureBoot = false }) => secureBoot);

const listDrivers = (...args: Parameters<typeof parse>) => parse(...args).nodes.map(({ driver }) => driver);

const KEYS = "provider: luks2, keys: [{ slot: 0, tpm: {} }]";
const TPM_KEY = "disks: { encryption: { key: tpm } }";

describe("secure boot", () => {
  it("is turned on for one pool, with its firmware, machine type, image and installer", () => {
    const castle = parse("secureBoot: true");
    const [plane, worker] = [known(castle.nodes[0]), known(castle.nodes[1])];
    expect(plane).not.toHaveProperty("firmware");
    expect(worker).toMatchObject({ secureBoot: true, firmware: "uefi", machine: "q35" });
    const images = listImages(castle);
    expect(images.map(({ url }) => url.replace(/.*\//, ""))).toEqual([
      "nocloud-amd64.qcow2",
      "nocloud-amd64-secureboot.qcow2",
    ]);
    expect(new Set(images.map(({ baseName }) => baseName)).size).toBe(2);
    expect(installerRepository(castle, worker)).toMatch(
      /^factory\.talos\.dev\/nocloud-installer-secureboot\/3765/,
    );
  });

  it("asks the factory to enroll the keys before Talos 1.14, and keeps the installer", () => {
    const castle = parse("secureBoot: true", "talos: { version: v1.13.9 }");
    expect(castle.nodes.map((node) => formatCustomization(describeImage(castle, node)))).toEqual([
      "customization: {}\n",
      "customization:\n    secureboot:\n        enrollKeys: force\n",
    ]);
    expect(installerRepository(castle, known(castle.nodes[1]))).toContain("-secureboot/3765");
  });

  it("follows from disks.encryption.key: tpm, except in containers", () => {
    expect(listSecure("", TPM_KEY)).toEqual([true, true]);
    expect(listSecure("driver: qemu", TPM_KEY, LAB)).toEqual([false, true]);
  });

  it.each([
    `{ apiVersion: v1alpha1, kind: VolumeConfig, name: EPHEMERAL, encryption: { ${KEYS} } }`,
    `{ machine: { systemDiskEncryption: { state: { ${KEYS} } } } }`,
    `[{ op: add, path: /machine/systemDiskEncryption, value: { ephemeral: { ${KEYS} } } }]`,
  ])("follows from the patch %s", (patch) => {
    expect(listSecure(`patches: [${patch}]`)).toEqual([false, true]);
  });

  it("does not follow from a label with that name", () => {
    expect(listSecure("patches: [{ machine: { nodeLabels: { tpm: present } } }]")).toEqual([false, false]);
  });

  it.each([
    [
      "secureBoot: true, firmware: bios",
      "",
      "nodes.workers.firmware is bios, but nodes.workers.secureBoot needs secure boot on home-worker-1",
    ],
    ["machine: pc", TPM_KEY, "nodes.workers.machine is pc, but disks.encryption.key needs"],
    ["secureBoot: false", TPM_KEY, "nodes.workers.secureBoot is false, but"],
  ])("is refused with %s %s", (workers, rest, message) => {
    expect(() => parse(workers, rest)).toThrow(message);
  });

  it("needs a new machine, as does another driver", () => {
    const options = { scsi0: "d:vm-1-disk-0,size=20G", bios: "ovmf" };
    const worker = known(parse("driver: qemu, secureBoot: true", "", LAB).nodes[1]);
    expect(findConflicts(worker, options)).toEqual([
      "turning on secure boot for home-worker-1 requires castle replace home-worker-1",
      "changing the driver of home-worker-1 from container to qemu requires castle replace home-worker-1",
    ]);
    expect(
      findConflicts(worker, { ...options, tpmstate0: "d:vm-1-disk-1", tags: "castle;castle.qemu" }),
    ).toEqual([]);
  });
});

it("a pool's driver overrides the lab's, and is ignored on Proxmox", () => {
  expect(listDrivers("driver: container", "", "castle: home\nhypervisor: { lab: { driver: qemu } }")).toEqual(
    ["qemu", undefined],
  );
  expect(listDrivers("driver: qemu")).toEqual([undefined, undefined]);
});

it("a lab's virtual machine has the same minimum disk and memory as one on Proxmox", () => {
  expect(parse("disk: 4GiB, memory: 512MiB", "", LAB).nodes).toHaveLength(2);
  expect(() => parse("driver: qemu, disk: 4GiB, memory: 512MiB", "", LAB)).toThrow(
    /disk .* at least 10GiB.*memory .* at least 1GiB/,
  );
});
