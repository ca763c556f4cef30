import { CARD_SLOT, DISK_SLOT, type VmShape } from "../../../../spec/adopted-vm.ts";
import type { Castle, CastleNode } from "../../../../spec/castle.ts";
import { deriveMac } from "../../../../spec/identity.ts";
import { DATA_SLOTS, findDataDisks, findSystemDisk } from "../disk-settings.ts";
import { isTokenOption } from "../option-faults.ts";
import { findCard, readStorage } from "../option-parts.ts";
import type { MachineOptions } from "../proxmox-client.ts";
import { DATA_SERIAL, SCSI_CONTROLLER, TPM_DISK } from "../virtual-machine.ts";
import { INERT, joinParts, omitParts, readEffectiveParts, splitOption } from "./options.ts";

/** The slots of the devices that other keys of castle.yaml describe, in the order of those keys. */
interface Slots {
  readonly disks: readonly string[];
  readonly cards: readonly string[];
}

/** What a new machine would not get from the other keys of castle.yaml, except the first card's bridge, VLAN, and MTU. */
export function describeShape(options: MachineOptions, slots: Slots): VmShape {
  const entries = Object.entries(options).map(
    ([key, value]) => [key, joinParts(key, selectParts(key, value, slots))] as const,
  );
  const usesScsi = slots.disks.some((slot) => slot.startsWith("scsi"));
  const { scsihw = usesScsi ? "lsi" : SCSI_CONTROLLER, ostype = "other", onboot = "0" } = options;
  return {
    disks: slots.disks.join(),
    cards: slots.cards.join(),
    ...Object.fromEntries(
      entries.filter(([, value]) => value !== "").sort(([one], [other]) => one.localeCompare(other)),
    ),
    scsihw,
    ostype,
    onboot,
  };
}

function selectParts(
  key: string,
  value: string,
  { disks, cards }: Slots,
): Iterable<readonly [string, string]> {
  const parts = readEffectiveParts(key, value);
  if (DISK_SLOT.test(key)) return disks.includes(key) ? omitParts(parts, "file", "size", "format") : [];
  // Other keys cannot state the MTU 1, which stands for that of the bridge.
  if (cards.includes(key))
    return omitParts(parts, "macaddr", "bridge", "tag", parts.get("mtu") === "1" ? "" : "mtu");
  if (key === cards[0]?.replace("net", "ipconfig")) return omitParts(parts, "ip", "gw");
  if (key === "cpu") return omitParts(parts, "cputype");
  if (key === TPM_DISK) return [["version", parts.get("version") ?? "v1.2"]];
  if (/^(hostpci|usb)\d/.test(key) && parts.has("mapping")) return parts;
  // A snippet may configure the node behind castle's back, and the machine does not start once its owner deletes it.
  return INERT.test(key) || key === "cicustom" || !isTokenOption(key, value) ? [] : parts;
}

/** The entries that castle.yaml needs: not those that a new machine has anyway, and none that may be private. */
export function shortenShape(shape: VmShape): VmShape {
  const listUsual = (key: string, bus: string) =>
    (shape[key] ?? "")
      .split(",")
      .map((_, index) => `${bus}${index}`)
      .join();
  const usual: VmShape = {
    disks: "scsi0",
    cards: listUsual("cards", "net"),
    machine: "q35",
    scsihw: SCSI_CONTROLLER,
    ostype: "l26",
    onboot: "1",
  };
  return Object.fromEntries(
    Object.entries(shape).filter(
      ([key, value]) => usual[key] !== value && !IDENTITY.test(key) && !SIZED.test(key),
    ),
  );
}

const IDENTITY = /^(smbios1|description)$/;
/** They fit only the number of cores and the memory that the old machine had. */
const SIZED = /^(vcpus|numa\d+)$/;

/** The options of an old machine, and the node that ran on it. */
export interface OldMachine {
  readonly node: CastleNode;
  readonly options: MachineOptions;
}

/** The node with everything that its new machine inherits in `vm`. What castle.yaml has there takes precedence. */
export function inheritShape(castle: Castle, node: CastleNode, old: OldMachine | undefined): CastleNode {
  const { adopted } = node;
  if (adopted === undefined) return node;
  const found = old === undefined ? {} : describeOld(castle, node, old);
  const sibling = castle.nodes.find(({ name }) => name === adopted.like);
  const ofSibling = (sibling?.declared ?? sibling)?.adopted?.vm ?? {};
  const own = Object.entries(adopted.vm ?? {}).filter(([key, value]) => ofSibling[key] !== value);
  const layers = [
    old?.node.name === node.name ? found : dropIdentity(castle, node, found),
    dropIdentity(castle, node, ofSibling),
    Object.fromEntries(own),
  ];
  const keys = new Set(layers.flatMap((layer) => Object.keys(layer)));
  const merge = (key: string) =>
    joinParts(
      key,
      layers.flatMap((layer) => [...splitOption(key, layer[key])]),
    );
  return {
    ...node,
    adopted: { ...adopted, vm: Object.fromEntries([...keys].map((key) => [key, merge(key)])) },
  };
}

function describeOld({ hypervisor }: Castle, node: CastleNode, old: OldMachine): VmShape {
  const { options } = old;
  const attached = findDataDisks(options, old.node);
  const free = DATA_SLOTS.filter((slot) => !(slot in options));
  const data = Array.from(
    { length: Math.max(0, ...attached.keys()) },
    (_, index) => attached.get(index + 1) ?? free.splice(0, 1),
  );
  const disks = [findSystemDisk(options), ...data.flat()];
  const cards = [
    findCard(options, old.node.mac) ?? "net0",
    ...old.node.nics.flatMap(({ mac }) => findCard(options, mac) ?? []),
  ];
  const isResized =
    Number(options["cores"] ?? 1) * Number(options["sockets"] ?? 1) !== node.cores ||
    options["memory"] !== String(node.memory);
  // castle added such a card for an entry of `nics` that is gone.
  const isRemoved = (key: string) =>
    CARD_SLOT.test(key) && !cards.includes(key) && options["tags"]?.includes(`castle.${key}.`) === true;
  const kept = Object.entries(options).filter(([key]) => !isRemoved(key) && !(isResized && SIZED.test(key)));
  const shape = { ...describeShape(Object.fromEntries(kept), { disks, cards }) };
  for (const [index, slot] of disks.entries()) {
    const option = options[slot] ?? "";
    const datastore = node.disks[index - 1]?.datastore ?? node.datastore ?? hypervisor.datastore;
    if (/^[^,]+\.qcow2(,|$)/.test(option) && readStorage(option) === datastore)
      shape[slot] = joinParts(slot, splitOption(slot, shape[slot]).set("format", "qcow2"));
  }
  return shape;
}

/** Whether a part of an option tells one machine from another. */
export function isIdentity(key: string, part: string, value: string): boolean {
  if (key.startsWith("ipconfig")) return !/^(dhcp|auto)$/.test(value);
  return IDENTITY.test(key) || (/^(serial|wwn|macaddr)$/.test(part) && !value.startsWith(DATA_SERIAL));
}

function dropIdentity({ name, nodes }: Castle, node: CastleNode, shape: VmShape): VmShape {
  const originals = nodes.filter(({ adopted }) => adopted?.like === undefined);
  const entries = Object.entries(shape).map(([key, option]) => {
    const parts = [...splitOption(key, option)].flatMap(([part, value]): (readonly [string, string])[] => {
      if (part === "macaddr") return [[part, deriveMac(name, `${node.name}/vm/${key}`)]];
      // A serial number that several nodes have is a label, by which a patch may select the disk.
      const isLabel =
        part === "serial" &&
        originals.filter(({ adopted }) => splitOption(key, adopted?.vm?.[key]).get(part) === value).length >
          1;
      return isIdentity(key, part, value) && !isLabel ? [] : [[part, value]];
    });
    return [key, joinParts(key, parts)] as const;
  });
  return Object.fromEntries(entries.filter(([, value]) => value !== ""));
}
