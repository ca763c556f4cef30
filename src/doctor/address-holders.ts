import type { DoctorInput } from "./disease.ts";
import type { NeighborEntry } from "../talos/neighbors.ts";
import { type Examination, reachableNodes } from "./examination.ts";
import { services } from "./manifests/services.ts";
import { objectName } from "./manifests/manifest.ts";

/** The owner of an address on the castle's network, for people. */
export function describeOwner({ manifests, examination }: DoctorInput, address: string): string | undefined {
  const castle = examination?.castle;
  const node = castle?.nodes.find((one) => one.address === address);
  if (node !== undefined) return node.name;
  if (castle?.network.vip === address) return "the VIP";
  const service = services(manifests).find(({ addresses }) => addresses.includes(address));
  return service === undefined ? undefined : objectName(service.manifest);
}

/** A network card by the node that it is in. */
export function describeMac({ castle }: Examination, mac: string): string {
  const node = castle.nodes.find((one) => one.mac === mac);
  return node === undefined ? `${mac} (not a cluster node)` : `${mac} (${node.name})`;
}

/** Why the holders of an address are unknown, although ARP could show them. */
export function explainMissingArp({ lan }: Examination): string | undefined {
  return lan.silent ?? lan.arpError;
}

/** This machine is not on the castle's network, so ARP never shows the holders of its addresses. */
export function isOffNetwork({ lan }: Examination): boolean {
  return lan.silent === undefined && lan.holders === undefined && lan.arpError === undefined;
}

/** The machines that answer ARP for an address; undefined: unknown. */
export function findHolders({ examination }: DoctorInput, address: string): readonly string[] | undefined {
  const lan = examination?.lan;
  if (examination === undefined || lan?.silent !== undefined || lan?.holders === undefined) return undefined;
  return collectHolders(examination).get(address);
}

/**
 * The holders of each address by ARP; where ARP cannot show several, or any, also those in the nodes' neighbor tables.
 */
export function collectHolders(examination: Examination): ReadonlyMap<string, readonly string[]> {
  const { lan } = examination;
  const { holders: arpHolders, oneHolder } = lan.silent === undefined ? lan : {};
  if (arpHolders !== undefined && oneHolder !== true) return arpHolders;
  const holders = new Map(arpHolders);
  for (const { address, mac } of listNodeNeighbors(examination)) {
    const macs = holders.get(address) ?? [];
    if (!macs.includes(mac)) holders.set(address, [...macs, mac].sort());
  }
  return holders;
}

/**
 * The holders of the nodes' addresses and the VIP by the nodes' neighbor tables. A node of the castle that itself says
 * that it does not have the address is left out: it had the VIP once.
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
