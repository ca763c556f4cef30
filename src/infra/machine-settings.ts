import type { Castle, CastleNode } from "../spec/castle.ts";
import type { ProxmoxConnection } from "./connection.ts";
import { formatParts, parseParts, readDiskSize } from "./option-parts.ts";
import { machineTags, parseTags } from "./ownership.ts";
import type { MachineOptions, MachineRequest } from "./proxmox-client.ts";
import { CLOUD_INIT_SLOT, CPU_TYPE, SCSI_CONTROLLER, SYSTEM_DISK } from "./virtual-machine.ts";

/** A value that castle sets on a machine: a Proxmox option, or a part of one. */
export interface Setting {
  readonly name: string;
  /** The Proxmox option that holds it. */
  readonly key: string;
  /** The provider's name for it, which plans report. */
  readonly attribute: string;
  /** Undefined: not set. */
  readonly wanted: string | undefined;
  readonly read: (option: string) => string | undefined;
  /** The requests that set it and keep the rest of the option. */
  readonly write: (option: string) => readonly MachineRequest[];
  /** A running guest does not notice the change. All other settings are written only while the machine is off. */
  readonly isHarmless?: true;
}

export interface MachineSpec {
  readonly castle: Castle;
  readonly node: CastleNode;
  readonly connection: ProxmoxConnection;
  /** Whether the machine has the guest agent's device; undefined: it stays as it is. */
  readonly guestAgent?: boolean | undefined;
}

/** The part of an option that Proxmox writes first and without its name. */
const UNNAMED_PARTS: Readonly<Record<string, string>> = {
  agent: "enabled",
  cpu: "cputype",
};

/** Everything that castle keeps in line with the spec after `virtualMachine` has created the machine. */
export function listSettings(spec: MachineSpec, options: MachineOptions): readonly Setting[] {
  const { castle, node, connection, guestAgent } = spec;
  const { network } = castle;
  return [
    { ...defineOption("name", "name", node.name), isHarmless: true },
    { ...defineOption("on_boot", "onboot", "1"), isHarmless: true },
    { ...defineTags(spec, options), isHarmless: true },
    { ...defineOption("cpu", "cores", String(node.cores)), read: (option) => option || "1" },
    { ...defineOption("cpu", "sockets", "1"), read: (option) => option || "1" },
    { ...definePart("cpu", "cpu", "cputype", CPU_TYPE), name: "CPU type" },
    { ...defineOption("memory", "memory", String(node.memory)), read: (option) => /\d+/.exec(option)?.[0] },
    defineOption("memory", "balloon", "0"),
    defineOption("operating_system", "ostype", "l26"),
    defineOption("scsi_hardware", "scsihw", SCSI_CONTROLLER),
    ...(guestAgent === undefined ? [] : [defineAgent(guestAgent)]),
    defineCard("net0", node.mac, connection.bridge),
    definePart("network_device", "net0", "bridge", connection.bridge),
    definePart("network_device", "net0", "tag", network.vlan?.toString()),
    definePart("initialization", "ipconfig0", "ip", `${node.address}/${network.prefix}`),
    definePart("initialization", "ipconfig0", "gw", network.gateway),
    defineOption("initialization", "nameserver", network.dns.join(" ")),
    ...defineCloudInitDrive(connection.datastore, options),
    ...(options[SYSTEM_DISK] === undefined ? [] : defineSystemDisk(spec, options)),
  ];
}

/** Why no change can give the machine the system disk of its spec. */
export function findDiskConflict({ name, disk }: CastleNode, options: MachineOptions): string | undefined {
  const option = options[SYSTEM_DISK];
  if (option === undefined) return `${name} has no system disk at ${SYSTEM_DISK}`;
  const size = readDiskSize(option);
  if (size <= disk) return undefined;
  return `the system disk of ${name} cannot shrink from ${size}G to ${disk}G`;
}

export function isCloudInitDrive(option: string): boolean {
  return /[:/]vm-\d+-cloudinit(\.\w+)?(,|$)/.test(option);
}

function defineOption(attribute: string, key: string, wanted: string): Setting {
  const write = () => setOption(key, wanted);
  return { name: key, key, attribute, wanted, read: (option) => option || undefined, write };
}

function definePart(attribute: string, key: string, part: string, wanted: string | undefined): Setting {
  const unnamed = UNNAMED_PARTS[key];
  return {
    name: `${key} ${part}`,
    key,
    attribute,
    wanted,
    read: (option) => parseParts(option, unnamed).get(part),
    write: (option) => {
      const parts = parseParts(option, unnamed);
      if (wanted === undefined) parts.delete(part);
      else parts.set(part, wanted);
      return setOption(key, formatParts(parts));
    },
  };
}

function defineTags({ castle, node }: MachineSpec, options: MachineOptions): Setting {
  const wanted = joinTags([...parseTags(options["tags"]), ...machineTags(castle.name, node)]);
  return { ...defineOption("tags", "tags", wanted), read: (option) => joinTags(parseTags(option)) };
}

function joinTags(tags: readonly string[]): string {
  return [...new Set(tags)].sort().join(";");
}

function defineAgent(isEnabled: boolean): Setting {
  const part = definePart("agent", "agent", "enabled", isEnabled ? "1" : "0");
  const read = (option: string) => (/^(1|on|yes|true)$/i.test(part.read(option) ?? "") ? "on" : "off");
  return { ...part, name: "guest agent", wanted: isEnabled ? "on" : "off", read };
}

/** Proxmox writes a card's model and address first, as one part. */
function defineCard(key: string, mac: string, bridge: string): Setting {
  const wanted = `virtio=${mac}`;
  return {
    ...defineOption("network_device", key, wanted),
    read: (option) => /^[^,]+/.exec(option)?.[0].replace(/=.*/, (address) => address.toUpperCase()),
    write: (option) => setOption(key, (option || `,bridge=${bridge}`).replace(/^[^,]*/, wanted)),
  };
}

/** Proxmox cannot move this drive, and generates its content at each start. */
function defineCloudInitDrive(storage: string, options: MachineOptions): readonly Setting[] {
  const key =
    Object.keys(options).find(
      (slot) => /^(ide|sata|scsi)\d/.test(slot) && isCloudInitDrive(options[slot] ?? ""),
    ) ?? [CLOUD_INIT_SLOT, "ide0", "ide1", "ide3"].find((slot) => options[slot] === undefined);
  if (key === undefined) return [];
  const write = (option: string) => [
    ...(option === "" ? [] : setOption("delete", key)),
    ...setOption(key, `${storage}:cloudinit`),
  ];
  return [
    {
      name: "cloud-init storage",
      key,
      attribute: "initialization",
      wanted: storage,
      read: readStorage,
      write,
    },
  ];
}

function defineSystemDisk(
  { node, connection: { datastore } }: MachineSpec,
  options: MachineOptions,
): readonly Setting[] {
  const disk = SYSTEM_DISK;
  const size = `${Math.max(node.disk, readDiskSize(options[disk] ?? ""))}G`;
  const order =
    parseParts(options["boot"] ?? "", "legacy")
      .get("order")
      ?.split(";") ?? [];
  return [
    {
      ...defineOption("boot_order", "boot", `order=${[...new Set([disk, ...order])].join(";")}`),
      name: "first boot device",
      wanted: disk,
      read: (option) => /order=([^;,]+)/.exec(option)?.[1],
    },
    definePart("disk", disk, "discard", "on"),
    definePart("disk", disk, "ssd", "1"),
    {
      name: "disk storage",
      key: disk,
      attribute: "disk",
      wanted: datastore,
      read: readStorage,
      write: () => [{ action: "move_disk", form: { disk, storage: datastore, delete: "1" } }],
    },
    // Proxmox could grow it while the machine runs, but Talos uses the new space only after a boot.
    {
      name: "disk size",
      key: disk,
      attribute: "disk",
      wanted: size,
      read: (option) => `${readDiskSize(option)}G`,
      write: () => [{ action: "resize", form: { disk, size } }],
    },
  ];
}

function readStorage(option: string): string | undefined {
  return /^([^:,]+):/.exec(option)?.[1];
}

function setOption(key: string, value: string): readonly MachineRequest[] {
  return [{ action: "config", form: { [key]: value } }];
}
