import { formatSize } from "../../spec/size.ts";
import type { FoundMachine, NodeCards } from "../adoption.ts";
import { findBootDisk, listDiskSlots, listOwnDisks } from "./disk-settings.ts";
import type { LiveMachine } from "./machine-changes.ts";
import { findCard, parseParts, readDiskSize, readStorage } from "./option-parts.ts";
import type { MachineOptions } from "./proxmox-client.ts";
import { QEMU_TAG } from "./virtual-machine.ts";

/** The options that `proxmox` keeps for a new machine, each with the values that are not worth a line. */
const KEPT_OPTIONS: Readonly<Record<string, RegExp>> = {
  affinity: /^$/,
  balloon: /^0$/,
  "cpu.flags": /^$/,
  cpulimit: /^0$/,
  cpuunits: /^(100|1024)$/,
  hugepages: /^$/,
  "net0.firewall": /^0$/,
  "net0.queues": /^0$/,
  "net0.rate": /^0$/,
  numa: /^0$/,
  rng0: /^$/,
  "scsi0.aio": /^io_uring$/,
  "scsi0.backup": /^1$/,
  "scsi0.cache": /^none$/,
  "scsi0.iothread": /^0$/,
  "scsi0.replicate": /^1$/,
  scsihw: /^(?!virtio-scsi-single$)/,
  serial0: /^(?!socket$)/,
  startup: /^$/,
  tablet: /^1$/,
  vga: /^(type=)?std(,memory=16)?$/,
  watchdog: /^$/,
};

/** Only root can set these, or castle has no key for them. */
const OTHER_OPTIONS = /^(args|hookscript|vcpus|cicustom|(audio|parallel|virtiofs|numa)\d+|serial[1-3])$/;

/** Describes an existing machine in the keys of castle.yaml. */
export function describeMachine(node: NodeCards, { vmid, host, tags, current }: LiveMachine): FoundMachine {
  const mac =
    [node, ...node.cards].find((card) => card.mac !== "" && findCard(current, card.mac))?.mac ?? node.mac;
  const [first = "net0", system] = [findCard(current, mac), findBootDisk(current)];
  const datastore = readStorage(current[system] ?? "") ?? "";
  const disks = listOwnDisks(current, vmid).filter((slot) => slot !== system);
  const cards = first === "net0" ? describeCards(node, current) : new Map<string, object>();
  const [pci, usb] = [describeMappings(current, "hostpci"), describeMappings(current, "usb")];
  const described = new Set([first, system, ...disks, ...cards.keys(), ...pci.keys(), ...usb.keys()]);
  const slots = listDiskSlots(current);
  const settings = {
    vmid,
    mac,
    cores: Number(current["cores"] ?? 1) * Number(current["sockets"] ?? 1),
    memory: formatSize(Number(/\d+/.exec(current["memory"] ?? "512")?.[0])),
    disk: formatDiskSize(current[system]),
    cpuType: parseParts(current["cpu"] ?? "", "cputype").get("cputype"),
    machine: current["machine"]?.includes("q35") === true ? "q35" : undefined,
    firmware: current["bios"] === "ovmf" ? "uefi" : undefined,
    driver: tags.includes(QEMU_TAG) ? "qemu" : undefined,
    disks: disks.map((slot) => {
      const storage = readStorage(current[slot] ?? "");
      return { size: formatDiskSize(current[slot]), ...(storage !== datastore && { datastore: storage }) };
    }),
    nics: [...cards.values()],
    pci: [...pci.values()],
    usb: [...usb.values()],
    ...describeOptions(current, { scsi0: system === "scsi0", net0: first === "net0" }),
    "proxmox.tags": tags.filter((tag) => !/^castle([-.]|$)/i.test(tag)),
  };
  return {
    host,
    datastore,
    ...describePort(current[first]),
    settings,
    omitted: Object.keys(current)
      .filter((key) => slots.includes(key) || /^(net|hostpci|usb)\d+$/.test(key) || OTHER_OPTIONS.test(key))
      // A CSI driver attaches its volumes again by itself.
      .filter((key) => !described.has(key) && !/-pvc-/.test(current[key] ?? ""))
      .sort(),
  };
}

function formatDiskSize(option = ""): string {
  return `${Math.ceil(readDiskSize(option))}GiB`;
}

function describePort(option = ""): Pick<FoundMachine, "bridge" | "vlan" | "mtu"> {
  const { bridge = "", tag, mtu } = Object.fromEntries(parseParts(option));
  // An MTU of 1 means that of the bridge.
  return {
    bridge,
    vlan: tag === undefined ? undefined : Number(tag),
    mtu: Number(mtu) > 1 ? Number(mtu) : undefined,
  };
}

function describeCards({ cards }: NodeCards, options: MachineOptions): ReadonlyMap<string, object> {
  return new Map(
    Object.entries(options)
      .filter(
        ([key, value]) =>
          /^net[1-9]\d*$/.test(key) && value.startsWith("virtio=") && !/,mtu=1(,|$)/.test(value),
      )
      .sort(compareSlots)
      .map(([key, value]) => {
        const mac = parseParts(value).get("virtio")?.toUpperCase();
        const { dhcp, address } = cards.find((card) => card.mac === mac && card.address !== undefined) ?? {};
        return [
          key,
          { ...describePort(value), mac, ...(dhcp ? { dhcp } : address && { addresses: [address] }) },
        ];
      }),
  );
}

/** Devices that are attached through a resource mapping, by option. */
function describeMappings(options: MachineOptions, bus: "hostpci" | "usb"): ReadonlyMap<string, object> {
  return new Map(
    Object.entries(options)
      .filter(([key, value]) => key.replace(/\d+$/, "") === bus && parseParts(value).has("mapping"))
      .sort(compareSlots)
      .map(([key, value]) => {
        const { mapping, pcie, rombar, mdev, usb3 } = Object.fromEntries(parseParts(value));
        const flags = { ...(pcie === "1" && { pcie: true }), ...(rombar === "0" && { rombar: false }) };
        return [key, { mapping, ...flags, mdev, ...(usb3 === "1" && { usb3: true }) }];
      }),
  );
}

/** @param isSame whether a device is the one that has this slot in a new machine */
function describeOptions(options: MachineOptions, isSame: Readonly<Record<string, boolean>>) {
  const entries = Object.entries(KEPT_OPTIONS).flatMap(([path, usual]) => {
    const [key = "", part] = path.split(".");
    const value = part === undefined ? options[key] : parseParts(options[key] ?? "").get(part);
    if (value === undefined || usual.test(value) || isSame[key] === false) return [];
    return [[`proxmox.${path}`, /^(0|[1-9]\d*)$/.test(value) ? Number(value) : value] as const];
  });
  return Object.fromEntries(entries);
}

function compareSlots([one]: readonly [string, string], [other]: readonly [string, string]): number {
  return one.localeCompare(other, "en", { numeric: true });
}
