import type { Castle, CastleNode } from "../../spec/castle.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import type { extraDisks } from "./documents.ts";
import type { Infer } from "../../support/documents.ts";

/** A data disk of `storage`. */
export interface StoredDisk {
  readonly node: string;
  readonly host: string;
  /** For example local-lvm:vm-191099-data-fortress-worker-1. */
  readonly volume: string;
  readonly datastore: string;
  /** GiB */
  readonly size: number;
  readonly isEncrypted: boolean;
  /** Several on shared storage; none if its host or datastore does not respond. */
  readonly reachableFrom: readonly string[];
}

/** A data disk, from the spec or not, that is destroyed with its machine. */
export type ExtraDisk = Infer<typeof extraDisks>[number];

/** A data disk of an adopted machine, or of a machine that has replaced one. It moves to the node's next machine. */
export interface AdoptedDisk extends Pick<StoredDisk, "node" | "host" | "volume" | "size"> {
  /** Its slot, for example scsi1. */
  readonly key: string;
}

export function describeDisk({ node, volume, host }: StoredDisk): string {
  return `the data disk of ${node} (${volume} on ${host})`;
}

/** For example "local-lvm:vm-100-disk-1 (scsi1 of fortress-cp-1)". */
export function describeExtraDisk({ node, volume, key }: ExtraDisk): string {
  return `${volume} (${key ?? "unattached disk"} of ${node})`;
}

export function listNodesWithoutDisk(
  castle: Castle,
  { disks }: { readonly disks: readonly Pick<StoredDisk, "node">[] },
): readonly CastleNode[] {
  return listStorageNodes(castle).filter(({ name }) => disks.every(({ node }) => node !== name));
}
