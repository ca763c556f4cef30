import type { Lineage } from "../../../formats/backup/lineage.ts";
import { type Origin, isLab } from "../../../formats/backup/origin.ts";

/** The cluster that reads backups. If its secrets are unknown, it has no `lineage` and no `clusters`. */
export interface Reader extends Pick<Origin, "hypervisor" | "parent"> {
  readonly lineage?: string | undefined;
  /** Its cluster ID, and those from before `rebuild --new-cluster-secrets`. */
  readonly clusters: readonly string[];
}

type Writer = Pick<Origin, "cluster" | "hypervisor"> & Partial<Origin>;

/** Reads as the cluster that wrote a backup. Without an origin, only the order counts. */
export function readAs(origin: Writer | undefined): Reader {
  return origin === undefined ? { hypervisor: "", clusters: [] } : { ...origin, clusters: [origin.cluster] };
}

export function toOrigin(cluster: string, { id, parent, hypervisor }: Lineage): Origin {
  return { cluster, hypervisor, lineage: id, parent };
}

function hasClusterId({ clusters }: Reader, { cluster }: Writer): boolean {
  return clusters.length === 0 || clusters.includes(cluster);
}

/**
 * Whether a command may choose this backup by itself, as `castle restore newest` does. A backup from other hosts must have
 * the reader's cluster ID, as after a move. One from a lab is chosen only in a lab.
 */
export function isSelectable(origin: Writer | undefined, reader: Reader): boolean {
  if (origin === undefined || origin.hypervisor === reader.hypervisor) return true;
  if (reader.lineage !== undefined && origin.lineage === reader.lineage) return true;
  return (!isLab(origin) || isLab(reader)) && hasClusterId(reader, origin);
}

/** How a backup is related to its reader, nearest first. */
export const DISTANCE = { own: 0, parent: 1, sameId: 2, sameHosts: 3, other: 4 } as const;

/** `parent` ends with the backup that was restored. What that cluster has written since is only `sameId`. */
export function measureDistance(origin: Origin, reader: Reader): number {
  const { lineage, counter = Infinity } = reader.parent ?? {};
  if (origin.lineage === reader.lineage) return DISTANCE.own;
  if (origin.lineage === lineage && (origin.counter ?? 0) <= counter) return DISTANCE.parent;
  if (hasClusterId(reader, origin)) return DISTANCE.sameId;
  return origin.hypervisor === reader.hypervisor ? DISTANCE.sameHosts : DISTANCE.other;
}

/**
 * Sorts by `measureDistance`. One without a recorded origin ranks with the nearest. None is left out, because a backup of
 * another lineage may have a claim's only copy.
 */
export function sortByOrigin<T extends { readonly origin?: Origin | undefined }>(
  backups: readonly T[],
  reader: Reader,
): readonly T[] {
  // Without its secrets, a cluster is taken for the last one that has written from its hosts.
  const { lineage } = backups.find(({ origin }) => origin?.hypervisor === reader.hypervisor)?.origin ?? {};
  const identified = { ...reader, lineage: reader.lineage ?? lineage };
  const measure = ({ origin }: T) => origin && measureDistance(origin, identified);
  const nearest = backups.reduce<number>(
    (least, one) => Math.min(least, measure(one) ?? least),
    DISTANCE.other,
  );
  return backups.toSorted((one, other) => (measure(one) ?? nearest) - (measure(other) ?? nearest));
}

export function describeOrigin({ cluster, hypervisor }: Writer): string {
  return `cluster ID ${cluster.slice(0, 8)} on ${hypervisor === "none" ? "physical machines" : hypervisor}`;
}

/** Describes the origin, unless it is the reader's lineage, or an earlier one of its cluster on the same hosts. */
export function describeForeign(origin: Origin | undefined, reader: Reader): string | undefined {
  if (origin === undefined || origin.lineage === reader.lineage) return undefined;
  const isEarlier = origin.hypervisor === reader.hypervisor && reader.clusters.includes(origin.cluster);
  return isEarlier ? undefined : describeOrigin(origin);
}
