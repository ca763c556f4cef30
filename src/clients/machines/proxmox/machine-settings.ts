import { hasAdoptedMachine } from "../../../spec/adoption.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { defineCloudInitNetwork } from "./cloud-init.ts";
import { defineDevices, dropStaleTags } from "./device-settings.ts";
import { defineDisks, defineStorageDisk, findDiskConflicts } from "./disk-settings.ts";
import { placeCards, readShape } from "./inheritance/layout.ts";
import { findCard, normalizeBoolean, parseParts } from "./option-parts.ts";
import { joinTags, parseTags } from "./ownership.ts";
import { machineTags, QEMU_TAG } from "../../../formats/proxmox/tags.ts";
import type { MachineOptions } from "./proxmox-client.ts";
import { defineOption, definePart, type MachineSpec, setOption, type Setting } from "./setting.ts";
import { MACHINE_TYPES, SCSI_CONTROLLER, specifyFirstCard, TPM_DISK } from "./virtual-machine.ts";
import { CPU_TYPE, LIVE_OPTIONS } from "../../../spec/proxmox-options.ts";

/** Everything that castle keeps in line with the spec after `virtualMachine` has created the machine. */
export function listSettings(spec: MachineSpec, options: MachineOptions): readonly Setting[] {
  const stated = defineFurtherOptions(spec.node, options);
  const own = spec.node.adopted ? listForAdopted(spec, options) : listForCreated(spec, options);
  return [...own.filter(({ name }) => stated.every((other) => other.name !== name)), ...stated];
}

/** Only what castle.yaml states. */
function listForAdopted(spec: MachineSpec, options: MachineOptions): readonly Setting[] {
  const { node, guestAgent } = spec;
  const sockets = Number(options["sockets"] ?? 1);
  const perSocket = node.cores % sockets === 0 ? node.cores / sockets : undefined;
  return [
    ...(hasAdoptedMachine(node)
      ? [{ ...defineTags(node, options, []), isHarmless: true as const }]
      : listForSuccessor(spec, options)),
    ...defineProcessors(perSocket ?? node.cores, perSocket === undefined ? 1 : sockets),
    ...(node.cpuType === undefined ? [] : [defineCpuType(node.cpuType)]),
    ...(node.machine === undefined ? [] : [defineMachineType(node.machine)]),
    defineMemory(node),
    ...(guestAgent === true ? [defineAgent(true)] : []),
    ...defineDisks(spec, options),
    ...defineStorageDisk(spec, options),
    ...defineDevices(node, options),
  ];
}

/** What castle keeps in line on a successor, but not on the machine that was adopted. */
function listForSuccessor(spec: MachineSpec, options: MachineOptions): readonly Setting[] {
  const { castle, node, connection } = spec;
  const key = findCard(options, node.mac) ?? placeCards(node)[0];
  const { bridge, vlan, mtu } = specifyFirstCard(castle, node, connection, key);
  const followsBridge = parseParts(options[key] ?? "").get("mtu") === "1" && !readShape(node, key).has("mtu");
  return [
    { ...defineOption("name", "name", node.name), isHarmless: true },
    { ...defineTags(node, options, machineTags(castle.name, node)), isHarmless: true },
    defineCard(key, node.mac, bridge, /^[^=]+/.exec(options[key] ?? "")?.[0]),
    definePart("network_device", key, "bridge", bridge),
    definePart("network_device", key, "tag", vlan?.toString()),
    ...(mtu === undefined || followsBridge ? [] : [definePart("network_device", key, "mtu", String(mtu))]),
    ...defineCloudInitNetwork(spec, key),
  ];
}

function listForCreated(spec: MachineSpec, options: MachineOptions): readonly Setting[] {
  const { castle, node, connection, guestAgent } = spec;
  const { network } = castle;
  return [
    { ...defineOption("name", "name", node.name), isHarmless: true },
    { ...defineOption("on_boot", "onboot", "1"), isHarmless: true },
    { ...defineTags(node, options, machineTags(castle.name, node)), isHarmless: true },
    ...defineProcessors(node.cores, 1),
    defineCpuType(node.cpuType ?? CPU_TYPE),
    ...(node.machine === undefined ? [] : [defineMachineType(node.machine)]),
    defineMemory(node),
    defineOption("memory", "balloon", "0"),
    defineOption("operating_system", "ostype", "l26"),
    defineOption("scsi_hardware", "scsihw", SCSI_CONTROLLER),
    ...(guestAgent === undefined ? [] : [defineAgent(guestAgent)]),
    defineCard("net0", node.mac, connection.bridge),
    definePart("network_device", "net0", "bridge", connection.bridge),
    definePart("network_device", "net0", "tag", network.vlan?.toString()),
    ...(network.mtu === undefined ? [] : [definePart("network_device", "net0", "mtu", String(network.mtu))]),
    ...defineCloudInitNetwork(spec),
    ...defineDisks(spec, options),
    ...defineStorageDisk(spec, options),
    ...defineDevices(node, options),
  ];
}

/** Differences from the spec that only a new machine removes. */
export function findConflicts(node: CastleNode, options: MachineOptions): readonly string[] {
  const { name, secureBoot, driver = "container" } = node;
  const firmware = options["bios"] === "ovmf" ? "uefi" : "bios";
  const running = parseTags(options["tags"]).includes(QEMU_TAG) ? "qemu" : "container";
  const changes = [
    // Talos may have only the boot loader for the firmware that it has run on.
    (node.firmware ?? firmware) !== firmware &&
      `changing the firmware of ${name} from ${firmware} to ${node.firmware}`,
    secureBoot === true &&
      !hasAdoptedMachine(node) &&
      !(TPM_DISK in options) &&
      `turning on secure boot for ${name}`,
    driver !== running && `changing the driver of ${name} from ${running} to ${driver}`,
  ].filter((change) => change !== false);
  return [
    ...findDiskConflicts(node, options),
    ...changes.map((change) => `${change} requires castle replace ${name}`),
  ];
}

/** A pinned version, such as pc-q35-9.0, stays. */
function defineMachineType(wanted: keyof typeof MACHINE_TYPES): Setting {
  return {
    ...defineOption("machine", "machine", MACHINE_TYPES[wanted]),
    name: "machine type",
    wanted,
    read: (option) => (option.includes("q35") ? "q35" : "i440fx"),
  };
}

function defineProcessors(cores: number, sockets: number): readonly Setting[] {
  return Object.entries({ cores, sockets }).map(([key, count]) => ({
    ...defineOption("cpu", key, String(count)),
    read: (option) => option || "1",
  }));
}

function defineCpuType(type: string): Setting {
  return { ...definePart("cpu", "cpu", "cputype", type), name: "CPU type" };
}

function defineMemory({ memory }: CastleNode): Setting {
  return { ...defineOption("memory", "memory", String(memory)), read: (option) => /\d+/.exec(option)?.[0] };
}

/** Proxmox takes only 0 and 1 for them. */
const BOOLEAN_OPTION =
  /^(acpi|allow-ksm|autostart|ciupgrade|freeze|keephugepages|kvm|localtime|numa|onboot|protection|reboot|tablet|tdf)$/;

/** The key `proxmox`. A part of a disk or a card applies once the machine has that device. */
export function defineFurtherOptions(
  { proxmox = {} }: CastleNode,
  options: MachineOptions,
): readonly Setting[] {
  return Object.entries(proxmox).flatMap(([key, value]): readonly Setting[] => {
    if (key === "tags" || (/^(scsi|virtio|sata|ide|net)\d+$/.test(key) && !(key in options))) return [];
    const harmless = LIVE_OPTIONS.has(key) && { isHarmless: true as const };
    if (typeof value !== "string")
      return Object.entries(value).map(([part, wanted]) => ({
        ...definePart(key, key, part, wanted),
        ...harmless,
      }));
    const wanted = BOOLEAN_OPTION.test(key) ? normalizeBoolean(value) : value;
    const read = (option: string) => (sortParts(option) === sortParts(wanted) ? wanted : option || undefined);
    return [{ ...defineOption(key, key, wanted), read, ...harmless }];
  });
}

/** Proxmox may reorder the parts and rewrite their booleans, and ends a description with a line break. */
function sortParts(option: string): string {
  return option
    .trim()
    .replaceAll(/(?<==)[^,]+/g, normalizeBoolean)
    .split(",")
    .sort()
    .join();
}

export function listStatedTags({ proxmox }: CastleNode): readonly string[] {
  return typeof proxmox?.["tags"] === "string" ? parseTags(proxmox["tags"]) : [];
}

function defineTags(node: CastleNode, options: MachineOptions, own: readonly string[]): Setting {
  const wanted = joinTags([...dropStaleTags(options), ...own, ...listStatedTags(node)]);
  return { ...defineOption("tags", "tags", wanted), read: (option) => joinTags(parseTags(option)) };
}

function defineAgent(isEnabled: boolean): Setting {
  const part = definePart("agent", "agent", "enabled", isEnabled ? "1" : "0");
  const read = (option: string) => (/^(1|on|yes|true)$/i.test(part.read(option) ?? "") ? "on" : "off");
  return { ...part, name: "guest agent", wanted: isEnabled ? "on" : "off", read };
}

/** Proxmox writes a card's model and address first, as one part. */
function defineCard(key: string, mac: string, bridge: string, model = "virtio"): Setting {
  const wanted = `${model}=${mac}`;
  return {
    ...defineOption("network_device", key, wanted),
    read: (option) => /^[^,]+/.exec(option)?.[0].replace(/=.*/, (address) => address.toUpperCase()),
    write: (option) => setOption(key, (option || `,bridge=${bridge}`).replace(/^[^,]*/, wanted)),
  };
}
