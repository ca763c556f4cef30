import { z } from "zod";
import type { Castle } from "../../../spec/castle.ts";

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

/** The cluster that reads backups. It lacks `cluster` if its secrets are unknown. */
export type Reader = Pick<Origin, "hypervisor"> & { readonly cluster?: string | undefined };

/**
 * Whether a command may select the backup without being given its name. A cluster that has moved to other hosts gets its
 * backups, and so does a lab that tries them out. No other cluster gets a lab's.
 */
export function isSelectable(origin: Origin | undefined, reader: Reader): boolean {
  if (origin === undefined || origin.hypervisor === reader.hypervisor) return true;
  return (!isLab(origin) || isLab(reader)) && origin.cluster === (reader.cluster ?? origin.cluster);
}

/** 0: the reader itself. 1: its ID on other hosts. 2: another ID on its hosts, as before new secrets. 3: neither. */
export function measureDistance({ cluster, hypervisor }: Origin, reader: Reader): number {
  return (cluster === (reader.cluster ?? cluster) ? 0 : 2) + (hypervisor === reader.hypervisor ? 0 : 1);
}

/**
 * Puts the backups of the nearest origin first, with those whose origin is not recorded. The others follow, because
 * they may have a claim's only copy.
 */
export function sortByOrigin<T extends { readonly origin?: Origin | undefined }>(
  backups: readonly T[],
  reader: Reader,
): readonly T[] {
  const nearest = Math.min(...backups.map(({ origin }) => (origin ? measureDistance(origin, reader) : 3)));
  const rank = ({ origin }: T) => (origin === undefined ? nearest : measureDistance(origin, reader));
  return backups.toSorted((one, other) => rank(one) - rank(other));
}

export function describeOrigin({ cluster, hypervisor }: Origin): string {
  return `cluster ID ${cluster.slice(0, 8)} on ${hypervisor === "none" ? "physical machines" : hypervisor}`;
}
