import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import type { Machine } from "../provider.ts";
import { placeCloudInit } from "./inheritance/layout.ts";
import { parseParts, readStorage } from "./option-parts.ts";
import type { MachineOptions } from "./proxmox-client.ts";
import { defineOption, definePart, type MachineSpec, setOption, type Setting } from "./setting.ts";

/* Talos reads its address, gateway and name servers from a cloud-init drive until it has a configuration. */

const CLOUD_INIT_SLOT = "ide2";

/** The block `initialization` of a new machine. */
export function renderCloudInit({ network }: Castle, node: CastleNode, datastore: string): object {
  return {
    datastore_id: datastore,
    interface: placeCloudInit(node),
    dns: { servers: network.dns },
    ip_config: { ipv4: { address: `${node.address}/${network.prefix}`, gateway: network.gateway } },
  };
}

export function defineCloudInitNetwork(
  { castle: { network }, node }: MachineSpec,
  card = "net0",
): readonly Setting[] {
  const key = card.replace("net", "ipconfig");
  return [
    definePart("initialization", key, "ip", `${node.address}/${network.prefix}`),
    definePart("initialization", key, "gw", network.gateway),
    defineOption("initialization", "nameserver", network.dns.join(" ")),
  ];
}

export function isCloudInitDrive(option: string): boolean {
  return /[:/]vm-\d+-cloudinit(\.\w+)?(,|$)/.test(option);
}

/** Proxmox cannot move this drive, and generates its content at each start. */
export function defineCloudInitDrive(storage: string, options: MachineOptions): readonly Setting[] {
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

/** @throws CastleError infra/plan-refused */
export function readCloudInitAddress({ name, vmid, host }: Machine, options: MachineOptions): string {
  // The node of a successor may have its address on another card.
  const routed = Object.keys(options)
    .sort()
    .find((key) => key.startsWith("ipconfig") && options[key]?.includes("gw="));
  const address = /\bip=([\d.]+)/.exec(options[routed ?? "ipconfig0"] ?? "")?.[1];
  if (address !== undefined) return address;
  throw new CastleError("infra/plan-refused", {
    message: `The address of ${name} is unknown: VM ${vmid} on ${host} has none in ipconfig0`,
    hint: `add ${name} back to castle.yaml, then remove it with castle scale`,
  });
}

/** The snippet in the option `cicustom` that Talos loads as its machine configuration if it has none. */
export function findCustomUserData(cicustom: string): string | undefined {
  return parseParts(cicustom).get("user");
}
