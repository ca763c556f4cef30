import { type Cidr, formatAddress } from "../../../../spec/address.ts";
import type { Castle, CastleNode, Role } from "../../../../spec/castle.ts";
import {
  editHardware,
  listNodeChoices,
  type NodeChoice,
  sumDisks,
  type VolumeBytes,
} from "../../../../spec/edit/other-hardware.ts";
import { listPhysical } from "../../../../spec/metal.ts";
import type { PreflightFault } from "../../plan.ts";
import { type ApiAccess, withProxmox } from "../proxmox-client.ts";
import { type DraftOptions, readFit } from "./draft-spec.ts";
import { checkInventory, fitProxmox } from "./fit-proxmox.ts";
import { chooseNetwork } from "./network.ts";

export interface RefitOptions extends Omit<DraftOptions, "name" | "file" | "report"> {
  readonly spec: { readonly text: string; readonly castle: Castle };
  readonly bytes: VolumeBytes;
}

const BY_HAND =
  "restore only castle.yaml with --config-only instead of --endpoint, edit it, and then restore the cluster";

/** Reads the Proxmox hosts, and returns the text of a spec from other hardware that fits them. @throws CastleError infra/… */
export function refitProxmoxSpec(
  access: ApiAccess,
  { spec, bytes, signal, ...choice }: RefitOptions,
): Promise<string> {
  const { castle } = spec;
  return withProxmox(access, async (client) => {
    const { text } = await readFit(
      client,
      access,
      signal,
      (inventory, pool): { text: string } | PreflightFault => {
        const fault = checkInventory(inventory, castle.name, `these are the cluster's own hosts; ${BY_HAND}`);
        const network = fault ?? chooseNetwork(inventory.hosts, choice);
        if ("message" in network) return network;
        const options = { ...access, ...choice, pool, name: castle.name };
        const isSame = isSameNetwork(castle, network.gateway);
        const kept = isSame && castle.hypervisor.kind === "proxmox" ? listPhysical(castle) : [];
        let message = "";
        for (const nodes of listNodeChoices(castle, kept, bytes)) {
          const shape = {
            controlPlanes: measure(nodes, kept, "controlplane"),
            workers: measure(nodes, kept, "worker"),
          };
          const fit = fitProxmox(inventory, { ...options, shapes: [shape] });
          if ("message" in fit) message = fit.message;
          else {
            const { hypervisor, network: own, pool: range } = fit.sections;
            const addresses = isSame ? undefined : fit.addresses.slice(1);
            const hardware = {
              hypervisor,
              network: own,
              pool: range,
              addresses,
              kept,
              maxCores: fit.maxCores,
            };
            return { text: editHardware(spec, { ...nodes, ...hardware }) };
          }
        }
        return {
          message,
          hint: `the nodes need room for the backup's volumes too. To choose their sizes yourself, ${BY_HAND}`,
        };
      },
    );
    return text;
  });
}

function isSameNetwork({ network }: Castle, gateway: Cidr): boolean {
  return network.gateway === formatAddress(gateway.address) && network.prefix === gateway.prefix;
}

/** The number of machines with this role, and the sizes of the largest. */
function measure({ nodes, heir }: NodeChoice, kept: readonly CastleNode[], role: Role) {
  const sizes = nodes
    .filter((node) => node.role === role && !kept.includes(node))
    .map((node) =>
      node.name === heir?.name
        ? { memory: heir.memory, disk: sumDisks({ ...node, disk: heir.disk }) + heir.storage }
        : { memory: node.memory / 1024, disk: sumDisks(node) + (node.storage?.size ?? 0) },
    );
  const findLargest = (key: "memory" | "disk") => Math.max(0, ...sizes.map((size) => size[key]));
  return { count: sizes.length, memory: findLargest("memory"), disk: findLargest("disk") };
}
