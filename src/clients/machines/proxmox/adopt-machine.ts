import { CARD_SLOT } from "../../../spec/adopted-vm.ts";
import { formatSize } from "../../../spec/size.ts";
import type { FoundMachine, NodeCards } from "../adoption.ts";
import { findBootDisk, listOwnDisks } from "./disk-settings.ts";
import { describeShape, shortenShape } from "./inheritance/describe.ts";
import type { LiveMachine } from "./machine-changes.ts";
import { findCard, parseParts, readDiskSize, readStorage } from "./option-parts.ts";
import type { MachineOptions } from "./proxmox-client.ts";
import { QEMU_TAG } from "../../../formats/proxmox/tags.ts";

/** Describes an existing machine in the keys of castle.yaml. */
export function describeMachine(node: NodeCards, { vmid, host, tags, current }: LiveMachine): FoundMachine {
  const mac =
    [node, ...node.cards].find((card) => card.mac !== "" && findCard(current, card.mac))?.mac ?? node.mac;
  const [first = "net0", system] = [findCard(current, mac), findBootDisk(current)];
  const datastore = readStorage(current[system] ?? "") ?? "";
  const disks = listOwnDisks(current, vmid).filter((slot) => slot !== system);
  const cards = describeCards(node, current, first);
  const [pci, usb] = [describeMappings(current, "hostpci"), describeMappings(current, "usb")];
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
    "proxmox.tags": tags.filter((tag) => !/^castle([-.]|$)/i.test(tag)),
  };
  return {
    host,
    datastore,
    ...describePort(current[first]),
    settings,
    card: first,
    vm: shortenShape(describeShape(current, { disks: [system, ...disks], cards: [first, ...cards.keys()] })),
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

function describeCards(
  { cards }: NodeCards,
  options: MachineOptions,
  first: string,
): ReadonlyMap<string, object> {
  return new Map(
    Object.entries(options)
      .filter(
        ([key, value]) =>
          CARD_SLOT.test(key) && key !== first && value.startsWith("virtio=") && !/,mtu=1(,|$)/.test(value),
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

function compareSlots([one]: readonly [string, string], [other]: readonly [string, string]): number {
  return one.localeCompare(other, "en", { numeric: true });
}
