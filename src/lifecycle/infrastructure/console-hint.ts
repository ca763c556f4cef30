import type { Castle, CastleNode } from "../../spec/castle.ts";

/** Where to read a node's console, for a hint. */
export function describeConsole({ hypervisor }: Pick<Castle, "hypervisor">, node: CastleNode): string {
  return hypervisor.kind === "lab"
    ? `castle lab logs ${node.name} shows its console`
    : `open the console of ${node.name} in Proxmox`;
}
