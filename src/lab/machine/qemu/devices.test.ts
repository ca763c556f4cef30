import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { parse } from "yaml";
import { machineConfig } from "../../hypervisor/config/machine-config.ts";
import { assignHardware } from "../../hypervisor/config/virtual-hardware.ts";
import { newRecord } from "../../hypervisor/inventory/record.ts";
import { StateFile } from "../../hypervisor/inventory/state-file.ts";
import { assertDiskFormat } from "../data-disk.ts";
import { renderCloudInit } from "./cloud-init.ts";
import { buildArguments } from "./command-line.ts";
import { findFirmware } from "../../../parts/firmware.ts";

let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle,qemu-"));
});
afterEach(() => rm(folder, { recursive: true }));

const OPTIONS = {
  name: "one",
  boot: "order=scsi0",
  scsi0: "d:vm-100-disk-0,size=20G,ssd=1",
  scsi30: "d:vm-199-data-one,serial=castle-storage,wwn=0x5000636173746c65",
  ide2: "d:vm-100-cloudinit,media=cdrom",
  net0: "virtio=BC:24:11:00:00:00,bridge=vmbr0",
  ipconfig0: "ip=10.0.0.2/22,gw=10.0.0.1",
  net1: "virtio=BC:24:11:00:00:01,bridge=vmbr1,mtu=9000",
  nameserver: "10.0.0.53",
};

async function describeMachine(more: Record<string, string> = {}, hasKvm = false) {
  const file = await StateFile.open(join(folder, "hypervisor.json"));
  const vm = { ...newRecord(100, "pve1"), options: { ...OPTIONS, ...more } };
  for (const volid of Object.values(vm.options).flatMap((value) => /^d:[^,]+/.exec(value) ?? [])) {
    const vmid = Number(volid.split("-")[1]);
    const common = { host: "pve1", content: "images", format: "raw", size: 1, created: 0 } as const;
    if (!volid.endsWith("cloudinit"))
      file.state.volumes = [...file.state.volumes, { ...common, volid, vmid, talos: "v1.14.1" }];
  }
  const config = machineConfig(vm, file.state.volumes);
  const hardware = assignHardware(vm, file, {});
  const files = { pid: "p", monitor: "m", console: "c", cloudInit: "i", tpmSocket: "t", firmware: "f" };
  return { config, hardware, args: buildArguments(config, hardware, { files, hasKvm }) };
}

test("disks have their slot, serial number and WWN, and only the system disk is in the machine's folder", async () => {
  const { hardware, args } = await describeMachine();
  expect(args.filter((one) => one.startsWith("scsi-hd")).map((one) => one.replace(/.*lun=/, ""))).toEqual([
    "0,drive=drive-scsi0,id=scsi0,rotation_rate=1,bootindex=100",
    "30,drive=drive-scsi30,id=scsi30,serial=castle-storage,wwn=0x5000636173746c65",
  ]);
  expect(hardware.disks.map(({ file }) => file.includes("/machines/100/"))).toEqual([true, false]);
  expect(args.join(" ")).toContain("/castle,,qemu-");
  expect(args.join(" ")).not.toMatch(/pflash|tpm-tis/);
});

test("UEFI, a TPM and further cards follow from the options", async () => {
  const uefi = { bios: "ovmf", machine: "q35", efidisk0: "d:vm-100-disk-1", tpmstate0: "d:vm-100-disk-2" };
  expect((await describeMachine(uefi)).args.join(" ")).toMatch(
    /q35,smm=on .*mac=BC:24:11:00:00:01,romfile=,host_mtu=9000 .*pflash,unit=0.*pflash,unit=1.* tpm-tis/,
  );
});

test("cards are in the PCI slots of ens18 and ens19", async () => {
  expect((await describeMachine()).args.join(" ")).toMatch(/netdev=net0,addr=0x12,.*netdev=net1,addr=0x13,/);
});

test("the CPU type host needs KVM", async () => {
  expect((await describeMachine({ cpu: "host" }, true)).args.join(" ")).toContain("-accel kvm -cpu host");
  expect((await describeMachine({ cpu: "host" })).args.join(" ")).toMatch(/-accel tcg\S* -cpu max/);
});

test("a disk on another bus is refused", async () => {
  await expect(describeMachine({ sata0: "d:vm-100-disk-1" })).rejects.toThrow("only SCSI and VirtIO");
});

test("cloud-init lists the cards that have an address", async () => {
  const files = renderCloudInit((await describeMachine()).config);
  const subnet = { type: "static", address: "10.0.0.2", netmask: "255.255.252.0", gateway: "10.0.0.1" };
  expect(parse(files["network-config"] ?? "").config).toEqual([
    { type: "physical", name: "eth0", mac_address: "bc:24:11:00:00:00", subnets: [subnet] },
    { type: "nameserver", address: ["10.0.0.53"] },
  ]);
});

test("firmware with enrolled keys is never selected", async () => {
  const describeFirmware = (name: string, features: string[]) => {
    const file = { filename: name, format: "raw" };
    const mapping = { executable: file, "nvram-template": file };
    const targets = [{ architecture: "x86_64" }];
    return writeFile(join(folder, `${name}.json`), JSON.stringify({ mapping, targets, features }));
  };
  await describeFirmware("40", ["secure-boot", "enrolled-keys"]);
  await expect(findFirmware("q35", folder)).rejects.toMatchObject({ code: "machine/no-firmware" });
  await Promise.all([describeFirmware("50", ["secure-boot"]), describeFirmware("60", [])]);
  expect([(await findFirmware("q35", folder)).code, (await findFirmware("pc", folder)).code]).toEqual([
    "50",
    "60",
  ]);
});

test.each([
  ["container", 1080, "\x53\xef", "qemu"],
  ["qemu", 512, "EFI PART", "container"],
] as const)("a data disk of the driver %s is refused by the other one", async (own, offset, magic, other) => {
  const [file, content] = [join(folder, "disk"), Buffer.alloc(4096)];
  content.write(magic, offset, "latin1");
  await writeFile(file, content);
  await assertDiskFormat(file, own);
  await expect(assertDiskFormat(file, other)).rejects.toMatchObject({ code: "machine/disk-format" });
});
