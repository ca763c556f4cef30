import { z } from "zod";
import type { Castle } from "../spec/castle.ts";

export const originShape = z.object({
  cluster: z.string().meta({ description: "The Talos cluster ID" }),
  hypervisor: z.string().meta({ description: "lab:NAME, proxmox:HOST, or none" }),
});

/** Who wrote a backup. Clusters with the same name can share a location, and a restored lab even has the same ID. */
export type Origin = Readonly<z.infer<typeof originShape>>;

export function nameHypervisor({ hypervisor }: Pick<Castle, "hypervisor">): string {
  if (hypervisor.kind === "none") return "none";
  return hypervisor.kind === "lab" ? `lab:${hypervisor.lab}` : nameRack(hypervisor.endpoint);
}

export function nameRack(endpoint: string): string {
  return `proxmox:${/^\w+:\/\/([^:/]+)/.exec(endpoint)?.[1]?.toLowerCase() ?? endpoint}`;
}

export function isLab({ hypervisor }: Pick<Origin, "hypervisor">): boolean {
  return hypervisor.startsWith("lab:");
}

export function isSameOrigin(one: Origin | undefined, other: Origin): boolean {
  return one?.cluster === other.cluster && one.hypervisor === other.hypervisor;
}

/**
 * Whether a command may select the backup without being given its name. A cluster that has moved to other hosts gets its
 * backups, and so does a lab that tries them out. No other cluster gets a lab's.
 * @param reader without `cluster` if its secrets are unknown
 */
export function isSelectable(
  origin: Origin | undefined,
  reader: Pick<Origin, "hypervisor"> & { readonly cluster?: string | undefined },
): boolean {
  if (origin === undefined || origin.hypervisor === reader.hypervisor) return true;
  return (!isLab(origin) || isLab(reader)) && origin.cluster === (reader.cluster ?? origin.cluster);
}
