import { CastleError } from "../../support/errors/castle-error.ts";
import { formatBytes } from "../../support/format.ts";

/** A snapshot and its backup are each one buffer, which holds at most 4 GiB in Node.js 20. */
export const MAX_SNAPSHOT_BYTES = 3.5 * 1024 ** 3;

/** @throws CastleError backup/too-large */
export function assertSnapshotFits(node: string, bytes: number): void {
  if (bytes > MAX_SNAPSHOT_BYTES) {
    throw new CastleError("backup/too-large", {
      message: `etcd's database on ${node} has ${formatBytes(bytes)}, and castle backs up at most ${formatBytes(MAX_SNAPSHOT_BYTES)}`,
      hint: `save it with castle talosctl -- -n ${node} etcd snapshot FILE; then free its unused space, on one control plane at a time: castle talosctl -- -n ${node} etcd defrag`,
    });
  }
}
