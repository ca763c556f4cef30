import type { MachineConfig, NetworkCard } from "../../machine/machine.ts";
import type { VmRecord, VolumeRecord } from "../inventory/record.ts";
import { findVolume } from "../inventory/volumes.ts";
import { isDiskSlot } from "./disk.ts";
import { parseCard, parseCardAddress } from "./network-card.ts";
import { parseProperties } from "./property-string.ts";

const DEFAULT_MEMORY_MIB = 512;

/**
 * The machine that a configuration describes. Address, gateway and MAC come from netN and ipconfigN and from
 * nowhere else.
 * @throws RangeError if no bootable disk holds a Talos image.
 */
export function machineConfig(vm: VmRecord, volumes: readonly VolumeRecord[]): MachineConfig {
  const { options } = vm;
  const { talos: image, guestAgent = false } = findBootVolume(vm, volumes) ?? {};
  if (image === undefined) {
    throw new RangeError(
      `VM ${vm.vmid} has no bootable disk with a Talos image: import one (import-from) or attach an ISO`,
    );
  }
  return {
    vmid: vm.vmid,
    name: vmName(vm),
    cards: cards(options),
    cores: Number(options["cores"] ?? 1) * Number(options["sockets"] ?? 1),
    memory: vmMemory(vm),
    image,
    ...(guestAgent ? { guestAgent } : {}),
    ...(agentEnabled(vm) ? { agentDevice: true } : {}),
    nameservers: (options["nameserver"] ?? "").split(/[\s,;]+/).filter((address) => address !== ""),
  };
}

export function agentEnabled({ options }: VmRecord): boolean {
  return /^(enabled=)?1(,|$)/.test(options["agent"] ?? "");
}

export function vmName({ vmid, options }: VmRecord): string {
  return options["name"] ?? `VM${vmid}`;
}

/** MiB */
export function vmMemory({ options }: VmRecord): number {
  return Number(options["memory"] ?? DEFAULT_MEMORY_MIB);
}

/** Cards in the order of their numbers, which need not be the order in which they were sent. */
export function cards(options: Readonly<Record<string, string>>): readonly NetworkCard[] {
  return Object.keys(options)
    .filter((key) => /^net\d+$/.test(key))
    .map((key) => Number(key.slice(3)))
    .sort((a, b) => a - b)
    .map((index) => {
      const { mac, bridge, rest } = parseCard(options[`net${index}`] ?? "", () => "");
      // An MTU of 1 stands for the bridge's.
      const [vlan, mtu] = [Number(rest.get("tag") ?? 0), Number(rest.get("mtu") ?? 1)];
      return {
        mac,
        bridge,
        ...(vlan === 0 ? {} : { vlan }),
        ...(mtu === 1 ? {} : { mtu }),
        ...parseCardAddress(options[`ipconfig${index}`] ?? ""),
      };
    });
}

/** Whether any interface is connected. Also true for a machine without interfaces. */
export function linkUp({ options }: VmRecord): boolean {
  const all = Object.keys(options).filter((key) => /^net\d+$/.test(key));
  return all.length === 0 || all.some((key) => !parseCard(options[key] ?? "", () => "").linkDown);
}

/** The first disk or CD in boot order that holds an image. */
export function findBootVolume(
  { host, options }: VmRecord,
  volumes: readonly VolumeRecord[],
): VolumeRecord | undefined {
  for (const slot of bootOrder(options)) {
    const [volid = ""] = (options[slot] ?? "").split(",");
    const volume = findVolume(volumes, host, volid);
    if (volume?.talos !== undefined) return volume;
  }
  return undefined;
}

export function bootOrder(options: Readonly<Record<string, string>>): readonly string[] {
  const order = parseProperties(options["boot"] ?? "", "legacy").get("order");
  if (order !== undefined && order !== "") return order.split(";");
  return Object.keys(options)
    .filter((key) => isDiskSlot(key))
    .sort();
}
