import { type Origin, isLab } from "../../../formats/backup/origin.ts";

export function isSameOrigin(one: Origin | undefined, other: Origin): boolean {
  return one?.cluster === other.cluster && one.hypervisor === other.hypervisor;
}

/** The cluster that reads backups. It lacks `cluster` if its secrets are unknown. */
export type Reader = Pick<Origin, "hypervisor"> & { readonly cluster?: string | undefined };

/**
 * Whether a command may choose this backup by itself, as `castle restore newest` does. A backup from another hypervisor
 * must have the reader's cluster ID, as after a move to new hosts. One from a lab is chosen only in a lab.
 */
export function isSelectable(origin: Origin | undefined, reader: Reader): boolean {
  if (origin === undefined || origin.hypervisor === reader.hypervisor) return true;
  return (!isLab(origin) || isLab(reader)) && origin.cluster === (reader.cluster ?? origin.cluster);
}

/**
 * Returns 0 for the reader's own backups, 1 if only the hypervisor differs, as after a move, 2 if only the cluster ID
 * differs, as after `rebuild --new-cluster-secrets`, and 3 if both do.
 */
export function measureDistance({ cluster, hypervisor }: Origin, reader: Reader): number {
  return (cluster === (reader.cluster ?? cluster) ? 0 : 2) + (hypervisor === reader.hypervisor ? 0 : 1);
}

/**
 * Sorts backups by `measureDistance`. One without a recorded origin ranks with the nearest. None is left out, because a
 * backup from another origin may have a claim's only copy.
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
