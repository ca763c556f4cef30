import { CARD_SLOT, DISK_SLOT, listSlots } from "../../../../spec/adopted-vm.ts";
import type { CastleNode } from "../../../../spec/castle.ts";
import { hasGuestAgent } from "../../../../spec/driver.ts";
import { known } from "../../../../spec/known.ts";
import { defineDevices, formatDeviceTag } from "../device-settings.ts";
import { isTokenOption } from "../option-faults.ts";
import { parseParts } from "../option-parts.ts";
import type { MachineOptions } from "../proxmox-client.ts";
import type { MachineSpec } from "../setting.ts";
import {
  EFI_DISK,
  listCards,
  listDisks,
  MACHINE_TYPES,
  SCSI_CONTROLLER,
  TPM_DISK,
} from "../virtual-machine.ts";
import { listOtherCards, placeCards, placeDisks, readShape } from "./layout.ts";
import { INERT, joinParts, omitParts, splitOption } from "./options.ts";
import { CPU_TYPE } from "../../../../spec/proxmox-options.ts";

type Entry = readonly [string, string];

/** The options of a node's new machine, before those of the key `proxmox`. A disk has the form that allocates it. */
export function planOptions(spec: MachineSpec): MachineOptions {
  const {
    castle: { network },
    node,
    connection,
  } = spec;
  const vm = node.adopted?.vm ?? {};
  const [{ datastore }] = listDisks(node, connection);
  const sockets = node.cores % Number(vm["sockets"]) === 0 ? Number(vm["sockets"]) : 1;
  const extend = (key: string, parts: MachineOptions) => ({
    [key]: joinParts(key, [...splitOption(key, vm[key]), ...Object.entries(parts)]),
  });
  const further = Object.entries(vm).filter(
    ([key, value]) =>
      isTokenOption(key, value) &&
      ![DISK_SLOT, CARD_SLOT, INERT, /^cicustom$/].some((other) => other.test(key)) &&
      !(key === "balloon" && Number(value) > node.memory),
  );
  const family = vm["machine"]?.includes("q35") ? "q35" : "i440fx";
  return {
    onboot: "1",
    ostype: "l26",
    scsihw: SCSI_CONTROLLER,
    ...(node.adopted === undefined && { balloon: "0" }),
    ...Object.fromEntries([...further, ...planDisks(spec), ...planCards(spec), ...planDevices(node)]),
    name: node.name,
    cores: String(node.cores / sockets),
    sockets: String(sockets),
    memory: String(node.memory),
    ...extend("cpu", { cputype: node.cpuType ?? CPU_TYPE }),
    ...extend(placeCards(node)[0].replace("net", "ipconfig"), {
      ip: `${node.address}/${network.prefix}`,
      gw: network.gateway,
    }),
    ...(hasGuestAgent(node) && extend("agent", { enabled: "1" })),
    ...(node.machine !== undefined && node.machine !== family && { machine: MACHINE_TYPES[node.machine] }),
    ...(node.firmware === "uefi" && { bios: "ovmf", [EFI_DISK]: `${datastore}:1` }),
    ...(TPM_DISK in vm && extend(TPM_DISK, { file: `${datastore}:1` })),
    ...(node.secureBoot && { [TPM_DISK]: `${datastore}:1,version=v2.0` }),
  };
}

function planDisks({ node, connection }: MachineSpec): readonly Entry[] {
  const disks = listDisks(node, connection);
  const inherited = node.adopted === undefined ? 0 : Math.max(1, listSlots(node, "disks").length);
  return placeDisks(node).map((slot, index) => {
    const { datastore, size, serial } = known(disks[index]);
    const parts =
      index < inherited
        ? omitParts(readShape(node, slot), "file", "volume", "size", "format", "import-from")
        : Object.entries({ discard: "on", ssd: "1", ...(serial !== undefined && { serial }) });
    return [slot, joinParts(slot, [["file", `${datastore}:${size}`], ...parts])];
  });
}

function planCards({ castle, node, connection }: MachineSpec): readonly Entry[] {
  const [slots, cards] = [placeCards(node), listCards(castle, node, connection)];
  return [...slots, ...listOtherCards(node).map(({ slot }) => slot)].map((slot, index) => {
    const card = cards[index];
    const {
      model = "virtio",
      macaddr = "",
      ...rest
    }: Record<string, string | number | undefined> = {
      ...Object.fromEntries(readShape(node, slot)),
      ...(card && { macaddr: card.mac, bridge: card.bridge, tag: card.vlan, mtu: card.mtu }),
    };
    const parts = Object.entries({ [model]: macaddr, ...rest }).filter(([, value]) => value !== undefined);
    return [slot, parts.map((part) => part.join("=")).join()];
  });
}

/** Each device of `pci` and `usb` returns to the slot that had its mapping. */
function planDevices(node: CastleNode): readonly Entry[] {
  const old = Object.entries(node.adopted?.vm ?? {}).filter(([, value]) => parseParts(value).has("mapping"));
  const tags = old.map(([key, value]) => formatDeviceTag(key, value)).join(";");
  const options: MachineOptions = { ...Object.fromEntries(old), tags };
  return defineDevices({ ...node, nics: [] }, options).flatMap(({ key, write }): Entry[] => {
    const value = write(options[key] ?? "")[0]?.form[key];
    return value === undefined ? [] : [[key, value]];
  });
}
