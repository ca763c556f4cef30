import type { CastleNode } from "../../../spec/castle.ts";
import type { PreflightFault } from "../plan.ts";
import type { HostCheck } from "./datastore-faults.ts";
import { parseParts } from "./option-parts.ts";
import { BUSES, holdsAny, MAPPING_USE } from "./privileges.ts";
import { type InterfaceResponse, MappingsResponse } from "./proxmox-responses.ts";
import type { Card } from "./virtual-machine.ts";

// Proxmox accepts all of these faults in a configuration. The machine then fails to start.

const DEFAULT_MTU = 1500;
const MAPPINGS_PAGE = "Datacenter > Resource Mappings";

/** @param key where castle.yaml names the bridge */
export function findCardFaults(
  host: string,
  bridges: readonly InterfaceResponse[],
  { bridge, vlan, mtu = 0 }: Card,
  key: string,
): readonly PreflightFault[] {
  const found = bridges.find(({ iface }) => iface === bridge);
  if (found === undefined) {
    const message = `there is no bridge ${bridge} on ${host}, found ${bridges.map(({ iface }) => iface).join(", ") || "none"}`;
    return [{ message, hint: `correct ${key} in castle.yaml` }];
  }
  const faults: PreflightFault[] = [];
  // A bridge that is not VLAN aware carries VLANs too, on subinterfaces of its ports.
  if (vlan !== undefined && found.bridge_vlan_aware !== true && found.bridge_ports === "") {
    faults.push({
      message: `bridge ${bridge} on ${host} cannot carry VLAN ${vlan}: it has no port and is not VLAN aware`,
      hint: "make it VLAN aware under System > Network of the host, or remove the VLAN from castle.yaml",
    });
  }
  // A VNet has the MTU of its zone, which is not listed here.
  const limit = found.mtu ?? (found.type === "vnet" ? mtu : DEFAULT_MTU);
  if (mtu > limit) {
    faults.push({
      message: `bridge ${bridge} on ${host} is configured with MTU ${limit}, but a network card needs ${mtu}`,
      hint: "set the MTU of the bridge and its ports under System > Network of the host, or lower mtu in castle.yaml",
    });
  }
  return faults;
}

/** @param nodes those on the host */
export async function findMappingFaults(
  host: string,
  nodes: readonly CastleNode[],
  { client, permissions, signal }: HostCheck,
): Promise<readonly PreflightFault[]> {
  const faults = BUSES.map(async (bus) => {
    const uses = nodes
      .flatMap((node) => node[bus].map((device) => ({ ...device, node: node.name })))
      .filter(({ mapping }) => holdsAny(permissions, `/mapping/${bus}/${mapping}`, [MAPPING_USE]));
    if (uses.length === 0) return [];
    // For USB, Proxmox checks the hardware only of the host that answers.
    const query = bus === "pci" ? `?check-node=${host}` : "";
    const mappings = await client.get(`cluster/mapping/${bus}${query}`, MappingsResponse, signal);
    return [...new Set(uses.map(({ mapping }) => mapping))].flatMap((name) => {
      const users = uses.filter(({ mapping }) => mapping === name);
      const title = `${bus.toUpperCase()} mapping ${name}`;
      const found = mappings.find(({ id }) => id === name);
      if (found === undefined) {
        const message = `there is no ${title}, found ${mappings.map(({ id }) => id).join(", ") || "none"}`;
        return [{ message, hint: `create it under ${MAPPINGS_PAGE}, or correct ${bus} in castle.yaml` }];
      }
      const count = found.map.filter((entry) => parseParts(entry).get("node") === host).length;
      // Mediated devices share a physical device.
      const whole = users.filter((user) => !("mdev" in user)).length;
      const needed = Math.min(users.length, whole + 1);
      if (count < needed) {
        const message = `${title} has ${count} ${count === 1 ? "device" : "devices"} on ${host}, expected ${needed} for ${users.map(({ node }) => node).join(", ")}`;
        return [
          {
            message,
            hint: `add a device on that host under ${MAPPINGS_PAGE}, or change the nodes' hosts in castle.yaml`,
          },
        ];
      }
      return found.checks
        .filter(({ severity }) => severity === "error")
        .map(({ message }) => ({
          message: `${title} on ${host}: ${message.trim()}`,
          hint: `correct it under ${MAPPINGS_PAGE}`,
        }));
    });
  });
  return (await Promise.all(faults)).flat();
}
