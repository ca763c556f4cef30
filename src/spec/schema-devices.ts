import { z } from "zod";
import { cidrPattern } from "./address.ts";
import { bridgeName, driverName, storageName } from "./schema-hypervisor.ts";
import { listUpTo, section, size, text, wholeNumber, yesOrNo } from "./schema-parts.ts";

export const mtu = wholeNumber(576, 65_520, "an MTU");
export const vlanTag = wholeNumber(1, 4094, "a VLAN tag");
export const macAddress = text(
  /^(?![0:]+$)[\dA-Fa-f][02468ACEace](?::[\dA-Fa-f]{2}){5}$/,
  "a unicast MAC address such as BC:24:11:00:00:01",
);

const mapping = text(
  /^[A-Za-z][-\w]{1,127}$/,
  "the name of a resource mapping in Proxmox (Datacenter > Resource Mappings), such as igpu",
).describe("The name of the resource mapping in Proxmox.");

export const dataDisk = section({
  size: size.describe("The size, in whole GiB."),
  datastore: storageName.describe("The storage. Default: that of the system disk.").exactOptional(),
});

const card = section({
  bridge: bridgeName.describe("The bridge. Default: that of the first card.").exactOptional(),
  vlan: vlanTag.describe("The VLAN tag. Default: untagged.").exactOptional(),
  mtu: mtu.describe("The MTU, at most that of the bridge.").exactOptional(),
  addresses: listUpTo(
    800,
    text(cidrPattern, "an address with its prefix, such as 10.0.40.21/24"),
    "addresses",
  )
    .describe("One address with its prefix for each node, in order.")
    .exactOptional(),
  dhcp: yesOrNo.describe("Get an address by DHCP, instead of `addresses`. Default: false.").exactOptional(),
  mac: macAddress
    .describe("The MAC address, for a single node. Default: derived from the node's name.")
    .exactOptional(),
});

const pciDevice = section({
  mapping,
  pcie: yesOrNo.describe("Attach it by PCI Express; needs `machine: q35`. Default: false.").exactOptional(),
  rombar: yesOrNo.describe("Expose the device's ROM to the machine. Default: true.").exactOptional(),
  mdev: text(/^[-\w.:]{1,64}$/, "the type of a mediated device, such as i915-GVTg_V5_4")
    .describe("The type of mediated device, for a GPU that several machines share.")
    .exactOptional(),
});

const usbDevice = section({
  mapping,
  usb3: yesOrNo.describe("Attach it to a USB 3 port. Default: false.").exactOptional(),
});

/** A machine's hardware. The lengths of the lists are the limits of the Terraform provider. */
export const deviceKeys = {
  datastore: storageName.describe("The storage for the disks. Default: the hypervisor's."),
  cpuType: text(/^[A-Za-z0-9][-\w.]{0,63}$/, "a Proxmox CPU type, such as host or x86-64-v3").describe(
    "The CPU type, such as host. Default: x86-64-v2-AES.",
  ),
  machine: z
    .enum(["q35", "i440fx", "pc"], { error: "q35 or i440fx" })
    .describe("The machine type; pc means i440fx. Default: i440fx."),
  firmware: z
    .enum(["uefi", "bios", "ovmf", "seabios"], { error: "uefi or bios" })
    .describe("The firmware; ovmf means uefi and seabios means bios. Default: bios."),
  secureBoot: yesOrNo.describe(
    "Boot signed images, with uefi, q35 and a TPM. Default: true if a volume's key is in the TPM.",
  ),
  driver: driverName.describe(
    "In a lab, whether the machines are containers or QEMU virtual machines. Default: `hypervisor.lab.driver`.",
  ),
  disks: listUpTo(30, dataDisk, "disks, such as [{ size: 100GiB }]").describe(
    "Empty disks in addition to the system disk.",
  ),
  storage: z
    .union([z.literal("off"), dataDisk], { error: "off, or a section such as { size: 100GiB }" })
    .describe("The data disk for volumes. Default: the top-level `storage`, whose `datastore` is inherited."),
  nics: listUpTo(31, card, "network cards, such as [{ bridge: vmbr1 }]").describe(
    "Network cards in addition to the first.",
  ),
  pci: listUpTo(16, pciDevice, "devices, such as [{ mapping: igpu }]").describe("PCI devices of the host."),
  usb: listUpTo(4, usbDevice, "devices, such as [{ mapping: zigbee }]").describe("USB devices of the host."),
};
