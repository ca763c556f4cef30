import { CastleError } from "../errors/castle-error.ts";
import type { CastleNode } from "../spec/castle.ts";

/** The tag that marks a machine as part of a cluster. castle never changes or deletes a machine without it. */
export function ownershipTag(castle: string): string {
  return `castle-${castle}`;
}

/** Sorted, because Proxmox sorts them and Terraform would see a difference otherwise. */
export function machineTags(castle: string, node: CastleNode): readonly string[] {
  return ["castle", ownershipTag(castle), node.role].sort();
}

/** Proxmox hands tags out as one string, separated by semicolons (and takes commas and spaces too). */
export function parseTags(tags: string | undefined): readonly string[] {
  return (tags ?? "").split(/[;, ]+/).filter((tag) => tag !== "");
}

/** @throws CastleError infra/foreign-machine */
export function assertOwned(
  castle: string,
  {
    vmid,
    name,
    host,
    tags,
  }: Pick<CastleNode, "vmid" | "name" | "host"> & { readonly tags: readonly string[] },
): void {
  const tag = ownershipTag(castle);
  if (tags.includes(tag)) return;
  throw new CastleError("infra/foreign-machine", {
    message: `VM ${vmid} (${name}) on ${host} does not have the tag ${tag}, so castle does not change it`,
    hint: `if it belongs to this cluster, add the tag: qm set ${vmid} --tags ${tag}`,
    details: { vmid, name, host, tags },
  });
}
