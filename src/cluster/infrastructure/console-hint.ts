import type { Castle, CastleNode } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";

/** Where to read a node's console, for a hint. */
export function describeConsole(castle: Pick<Castle, "hypervisor">, node: CastleNode): string {
  if (node.metal !== undefined) return `check that ${node.name} is switched on, and look at its screen`;
  return getLab(castle) !== undefined
    ? `castle lab logs ${node.name} shows its console`
    : `open the console of ${node.name} in Proxmox`;
}
