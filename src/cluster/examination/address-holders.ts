import type { DoctorInput } from "./rule.ts";
import type { NeighborEntry } from "../../clients/talos/neighbors.ts";
import { type Examination, reachableNodes } from "./examination.ts";
import { services } from "../../manifests/read/objects/services.ts";
import { objectName } from "../../manifests/read/objects/manifest.ts";

/** Describes the owner of an address on the cluster's network. */
export function describeOwner({ manifests, examination }: DoctorInput, address: string): string | undefined {
  const castle = examination?.castle;
  const node = castle?.nodes.find((one) => one.address === address);
  if (node !== undefined) return node.name;
  if (castle?.network.vip === address) return "the VIP";
  const service = services(manifests).find(({ addresses }) => addresses.includes(address));
  return service === undefined ? undefined : objectName(service.manifest);
}

/** Formats a MAC address with its node's name. */
export function describeMac({ castle }: Examination, mac: string): string {
  const node = castle.nodes.find((one) => one.mac === mac);
  return node === undefined ? `${mac} (not a cluster node)` : `${mac} (${node.name})`;
}

/** Why the ARP probe has no result, although it should have one. */
export function explainMissingArp({ lan }: Examination): string | undefined {
  return lan.unreachable ?? lan.arpError;
}

/** Whether this machine is outside the cluster's network, where it cannot use ARP. */
export function isOffNetwork({ lan }: Examination): boolean {
  return lan.unreachable === undefined && lan.holders === undefined && lan.arpError === undefined;
}

/** The machines that reply to ARP for an address, if known. */
export function findHolders({ examination }: DoctorInput, address: string): readonly string[] | undefined {
  const lan = examination?.lan;
  if (examination === undefined || lan?.unreachable !== undefined || lan?.holders === undefined)
    return undefined;
  return collectHolders(examination).get(address);
}

/** The holders of each address according to ARP. If ARP is limited, adds those from the nodes' neighbor tables. */
export function collectHolders(examination: Examination): ReadonlyMap<string, readonly string[]> {
  const { lan } = examination;
  const { holders: arpHolders, oneHolder } = lan.unreachable === undefined ? lan : {};
  if (arpHolders !== undefined && oneHolder !== true) return arpHolders;
  const holders = new Map(arpHolders);
  for (const { address, mac } of listNodeNeighbors(examination)) {
    const macs = holders.get(address) ?? [];
    if (!macs.includes(mac)) holders.set(address, [...macs, mac].sort());
  }
  return holders;
}

/**
 * The holders of node addresses and the VIP according to the neighbor tables. Omits nodes that report not having the
 * address, such as a former VIP holder.
 */
function listNodeNeighbors(examination: Examination): readonly NeighborEntry[] {
  const { nodes, network } = examination.castle;
  const known = new Set([network.vip, ...nodes.map(({ address }) => address)]);
  const reachable = reachableNodes(examination);
  return reachable.flatMap(({ neighbours }) =>
    (neighbours ?? []).filter(({ address, mac, permanent }) => {
      const owner = reachable.find(({ node }) => node.mac === mac);
      return known.has(address) && !permanent && owner?.addresses.includes(address) !== false;
    }),
  );
}
