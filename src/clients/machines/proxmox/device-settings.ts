import type { CastleNode } from "../../../spec/castle.ts";
import { findCard, formatParts, parseParts } from "./option-parts.ts";
import { parseTags } from "./ownership.ts";
import type { MachineOptions } from "./proxmox-client.ts";
import type { Setting } from "./setting.ts";
import { DEVICE_TAG, nameDeviceTag } from "../../../formats/proxmox/tags.ts";

interface DeviceKind {
  readonly attribute: string;
  readonly slots: readonly string[];
  /** The parts of the option that castle sets, each with the value that Proxmox assumes without it. */
  readonly defaults: Readonly<Record<string, string>>;
  readonly list: (
    node: CastleNode,
  ) => readonly Readonly<Record<string, string | number | boolean | undefined>>[];
}

const KINDS: readonly DeviceKind[] = [
  {
    attribute: "network_device",
    slots: listSlots("net", 32),
    defaults: { virtio: "", bridge: "", tag: "", mtu: "" },
    list: ({ nics }) => nics.map(({ mac, bridge, vlan, mtu }) => ({ virtio: mac, bridge, tag: vlan, mtu })),
  },
  {
    attribute: "hostpci",
    slots: listSlots("hostpci", 16),
    defaults: { mapping: "", pcie: "0", rombar: "1", mdev: "" },
    list: ({ pci }) => pci.map((device) => ({ ...device })),
  },
  {
    attribute: "usb",
    slots: listSlots("usb", 14),
    defaults: { mapping: "", usb3: "0" },
    list: ({ usb }) => usb.map((device) => ({ ...device })),
  },
];

/** The tags of a new machine's devices. */
export function listDeviceTags(node: CastleNode): readonly string[] {
  return defineDevices(node, {}).map(({ key, wanted }) => formatDeviceTag(key, wanted));
}

/** The machine's tags, without those of devices that it no longer has. */
export function dropStaleTags(options: MachineOptions): readonly string[] {
  return parseTags(options["tags"]).filter((tag) => {
    const slot = DEVICE_TAG.exec(tag)?.[1];
    return slot === undefined || tag === formatDeviceTag(slot, options[slot]);
  });
}

/**
 * Additional network cards, and PCI and USB devices. Their options have no place for an owner, so a tag on the machine
 * records each one that castle added. A mapping that someone else attached satisfies the spec, and stays as it is.
 */
export function defineDevices(node: CastleNode, options: MachineOptions): readonly Setting[] {
  const tags = parseTags(options["tags"]);
  const isOwn = (slot: string) =>
    tags.includes(formatDeviceTag(slot, options[slot])) ||
    node.nics.some(({ mac }) => options[slot]?.includes(mac) === true);
  const first = (node.adopted && findCard(options, node.mac)) ?? "net0";
  return KINDS.flatMap((kind) => {
    const slots = kind.slots.filter((slot) => slot !== first);
    const wanted = new Map<string, string>();
    const missing: string[] = [];
    for (const parts of kind.list(node)) {
      const device = formatDevice(kind, (part) => parts[part]);
      const slot = slots.find((one) => !wanted.has(one) && identify(options[one]) === identify(device));
      if (slot === undefined) missing.push(device);
      else wanted.set(slot, device);
    }
    return slots.flatMap((slot) => {
      if (slot in options && !isOwn(slot)) return [];
      const device = wanted.get(slot) ?? missing.shift();
      return device !== undefined || slot in options ? [defineSlot(kind, slot, device, tags)] : [];
    });
  });
}

function defineSlot(
  kind: DeviceKind,
  key: string,
  wanted: string | undefined,
  tags: readonly string[],
): Setting {
  const others = tags.filter((tag) => DEVICE_TAG.exec(tag)?.[1] !== key);
  return {
    name: key,
    key,
    attribute: kind.attribute,
    needsHost: wanted !== undefined,
    wanted,
    read: (option) => formatDevice(kind, (part) => parseParts(option).get(part)) || undefined,
    // Device and tag change in one request, so that an interruption cannot separate them.
    write: (option) => {
      if (wanted === undefined) return [{ action: "config", form: { delete: key, tags: others.join(";") } }];
      // A card of another model has its address in a part of that name.
      const kept = [...parseParts(identify(option) === identify(wanted) ? option : "")].filter(
        ([part, value]) => !(part in kind.defaults) && !value.includes(":"),
      );
      const value = formatParts(new Map([...parseParts(wanted), ...kept]));
      return [
        {
          action: "config",
          form: { [key]: value, tags: [...others, formatDeviceTag(key, wanted)].join(";") },
        },
      ];
    },
  };
}

/** The parts that castle sets, where they differ from the Proxmox defaults. */
function formatDevice(
  { defaults }: DeviceKind,
  read: (part: string) => string | number | boolean | undefined,
): string {
  return Object.entries(defaults)
    .flatMap(([part, usual]) => {
      const value = read(part) ?? usual;
      const text = String(typeof value === "boolean" ? Number(value) : value);
      return text === usual ? [] : [`${part}=${text}`];
    })
    .join(",");
}

/** A device's mapping, or a card's address. */
function identify(option = ""): string {
  return parseParts(option).get("mapping") ?? /^\w+=([\w:]{17})/.exec(option)?.[1] ?? "";
}

/** For example castle.hostpci0.igpu. */
export function formatDeviceTag(slot: string, option: string | undefined): string {
  return nameDeviceTag(slot, identify(option));
}

function listSlots(prefix: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, index) => `${prefix}${index}`);
}
