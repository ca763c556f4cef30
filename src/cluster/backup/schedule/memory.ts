import { MIB } from "../../../support/units.ts";
import type { HintedMessage } from "../../../support/errors/castle-error.ts";

/** What the CronJobs of earlier releases request, and the step in which a request grows. */
export const MEMORY_STEP_MIB = 128;
/** The program without a snapshot. */
const BASE_MIB = 192;
/** The snapshot, its index, and the backup's file, which is as large if the data cannot be compressed. */
const SNAPSHOT_FACTOR = 2.2;
/** Room for etcd to grow until the next `castle up`. */
const HEADROOM = 1.25;

/** The MiB that a scheduled backup may use. @param databaseBytes the size of etcd's database */
export function estimateMemory(databaseBytes: number): number {
  return Math.ceil(BASE_MIB + (SNAPSHOT_FACTOR * databaseBytes) / MIB);
}

/**
 * The MiB that its pod requests. A pod that asks for most of a node would stay Pending, and take no backup at all.
 * @param nodeBytes the allocatable memory of the largest node
 */
export function chooseMemoryRequest(databaseBytes: number, nodeBytes: number): number {
  const wanted = Math.ceil(estimateMemory(databaseBytes * HEADROOM) / MEMORY_STEP_MIB);
  const possible = Math.max(1, Math.floor(nodeBytes / 2 / MIB / MEMORY_STEP_MIB));
  return Math.min(wanted, possible) * MEMORY_STEP_MIB;
}

/** Undefined if the request is enough. */
export function describeLowMemory(requestMib: number, databaseBytes: number): HintedMessage | undefined {
  const needed = estimateMemory(databaseBytes);
  if (needed <= requestMib) return undefined;
  return {
    message: `A scheduled backup may need ${needed} MiB of memory for etcd's database of ${Math.ceil(databaseBytes / MIB)} MiB, but its pod requests ${requestMib} MiB`,
    hint: "castle up raises the request, to at most half of the largest node's memory; or make the database smaller, on one control plane at a time: castle talosctl -- -n NODE etcd defrag",
  };
}
