import { type Access, forbidden } from "../api/access.ts";
import { ApiError } from "../api/api-error.ts";
import type { Input } from "../api/input.ts";
import { type Privilege, privileges } from "../api/privilege.ts";
import { storageOf } from "../inventory/volumes.ts";
import { isDiskSlot, parseDisk } from "./disk.ts";
import { parseProperties } from "./property-string.ts";

const PRIVILEGES: Readonly<Partial<Record<Privilege, readonly string[]>>> = {
  "VM.Config.CPU": ["cores", "cpu", "cpulimit", "cpuunits", "numa", "sockets", "vcpus"],
  "VM.Config.Disk": ["boot", "bootdisk", "vmstatestorage"],
  "VM.Config.HWType": [
    "acpi",
    "audio0",
    "hotplug",
    "kvm",
    "machine",
    "rng0",
    "scsihw",
    "smbios1",
    "tablet",
    "vga",
    "watchdog",
  ],
  "VM.Config.Memory": ["balloon", "memory", "shares"],
  "VM.Config.Options": [
    "agent",
    "autostart",
    "bios",
    "description",
    "keyboard",
    "localtime",
    "name",
    "onboot",
    "ostype",
    "protection",
    "startdate",
    "startup",
    "tags",
    "template",
  ],
  "VM.PowerMgmt": ["freeze"],
};
const DISK_PRIVILEGES = {
  new: ["VM.Config.Disk"],
  volume: ["VM.Config.Disk"],
  cdrom: ["VM.Config.CDROM"],
  "cloud-init": ["VM.Config.Cloudinit", "VM.Config.CDROM"],
} as const;
const CLOUD_INIT =
  /^(cicustom|cipassword|citype|ciupgrade|ciuser|nameserver|searchdomain|sshkeys|ipconfig\d+)$/;

const ROOT_ONLY = /^(affinity|args|hookscript|hugepages|parallel\d+)$/;

/**
 * Rejects settings that the token may not change. Each option needs a privilege on the machine, each disk on its
 * storage, and each card on its bridge.
 * @param before the machine's options; undefined while it is being created
 * @throws ApiError 403
 */
export function assertConfigAccess(
  access: Access,
  vmid: number,
  input: Input,
  before?: Readonly<Record<string, string>>,
): void {
  const machine = `/vms/${vmid}`;
  const removed = (input.get("delete") ?? "").split(/[,;\s]+/);
  for (const [key, value] of [...input, ...removed.map((key) => [key, before?.[key] ?? ""] as const)]) {
    const privilege = privileges.find((one) => PRIVILEGES[one]?.includes(key));
    if (privilege !== undefined) access.assertAllows(machine, privilege);
    assertHostAccess(access, key, value);
    const model = key === "cpu" ? findCustomModel(value) : undefined;
    if (model !== undefined && model !== findCustomModel(before?.[key] ?? ""))
      access.assertAllows(`/mapping/cpu/${model}`, "Mapping.Use");
    if (/^net\d+$/.test(key)) {
      access.assertAllows(machine, "VM.Config.Network");
      assertBridgeAccess(access, value);
    }
    if (CLOUD_INIT.test(key)) access.assertAllowsAny(machine, "VM.Config.Cloudinit", "VM.Config.Network");
    if (/^(hostpci|usb|serial)\d+$/.test(key) && value !== "") {
      assertDeviceAccess(access, key, value);
      access.assertAllows(machine, "VM.Config.HWType");
    }
    if (isDiskSlot(key) && value !== "") assertDiskAccess(access, machine, value, before !== undefined);
  }
}

function findCustomModel(cpu: string): string | undefined {
  return /(?:^|cputype=)custom-([^,]+)/.exec(cpu)?.[1];
}

/** Options that affect the host. */
function assertHostAccess(access: Access, key: string, value: string): void {
  if (ROOT_ONLY.test(key)) throw new ApiError(500, `only root can set '${key}' config`);
  if (key === "startup") access.assertAllows("/", "Sys.Modify");
  if (key === "rng0" && value.includes("/dev/hwrng")) access.assertAllows("/mapping/hwrng", "Mapping.Use");
}

/** A token can add or remove a device of the host only through a mapping. */
function assertDeviceAccess(access: Access, key: string, value: string): void {
  const isPci = key.startsWith("hostpci");
  const mapping = /(?:^|,)mapping=([^,]+)/.exec(value)?.[1];
  if (mapping !== undefined)
    access.assertAllows(`/mapping/${isPci ? "pci" : "usb"}/${mapping}`, "Mapping.Use");
  else if (isPci || !/^(socket|(host=)?spice)\b/.test(value)) {
    throw new ApiError(500, `only root can set '${key}' config for ${isPci ? "non-mapped" : "real"} devices`);
  }
}

function assertBridgeAccess(access: Access, card: string): void {
  const properties = parseProperties(card, "model");
  const bridge = properties.get("bridge");
  if (bridge === undefined) return;
  const tag = properties.get("tag");
  access.assertAllows(`/sdn/zones/localnetwork/${bridge}${tag === undefined ? "" : `/${tag}`}`, "SDN.Use");
}

function assertDiskAccess(access: Access, machine: string, text: string, exists: boolean): void {
  if (/^(file=)?\//.test(text)) {
    throw new ApiError(
      500,
      "Only root can pass arbitrary filesystem paths. at /usr/share/perl5/PVE/Storage.pm line 651.",
    );
  }
  const disk = parseDisk(text);
  if (disk.kind === "new") {
    access.assertAllows(`/storage/${disk.storage}`, "Datastore.AllocateSpace");
    if (disk.importFrom !== undefined) assertImageAccess(access, disk.importFrom);
  }
  if (disk.kind === "cdrom" && disk.volume.includes(":iso/")) assertImageAccess(access, disk.volume);
  if (exists) access.assertAllows(machine, ...DISK_PRIVILEGES[disk.kind]);
}

function assertImageAccess(access: Access, volid: string): void {
  const storage = `/storage/${storageOf(volid)}`;
  if (access.allows(storage, "Datastore.Allocate")) return;
  access.assertAllowsAny(storage, "Datastore.AllocateSpace", "Datastore.Audit");
}

/** Creating a machine needs a separate privilege, which the Proxmox error does not name. @throws ApiError 403 */
export function assertAllocateAccess(access: Access, vmid: number): void {
  if (!access.allows(`/vms/${vmid}`, "VM.Allocate")) throw forbidden();
}
