import type { Castle, CastleNode } from "./castle.ts";

/** Whether Talos runs in container mode on this node, without its own kernel, disks and installer. */
export function isContainer(
  { hypervisor }: Pick<Castle, "hypervisor">,
  node: Pick<CastleNode, "driver" | "metal">,
): boolean {
  return hypervisor.kind === "lab" && node.driver !== "qemu" && node.metal === undefined;
}

export function listContainers(castle: Pick<Castle, "hypervisor" | "nodes">): readonly CastleNode[] {
  return castle.nodes.filter((node) => isContainer(castle, node));
}

/** The nodes that a lab runs as virtual machines; none on Proxmox. */
export function listLabVms({ nodes }: Pick<Castle, "nodes">): readonly CastleNode[] {
  return nodes.filter(({ driver }) => driver === "qemu");
}

export const GUEST_AGENT = "siderolabs/qemu-guest-agent";

export function hasGuestAgent(node: CastleNode): boolean {
  return node.extensions.includes(GUEST_AGENT);
}

/** @param name of a node */
export function encryptsDisk(castle: Castle, name: string): boolean {
  const node = castle.nodes.find((one) => one.name === name) ?? {};
  return castle.disks?.encryption !== undefined && !isContainer(castle, node);
}
