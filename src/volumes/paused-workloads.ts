import { createHash } from "node:crypto";
import { z } from "zod";
import { EtcdHistory } from "../backup/snapshot/history.ts";
import { extractDatabase } from "../backup/snapshot/integrity.ts";
import type { ResourceKind } from "../kubernetes/model/kind.ts";
import { type Api, find } from "../kubernetes/model/read.ts";
import { NODE_STATE_PATH, STORAGE_NAMESPACE } from "./layout.ts";
import { SETTINGS_FOLDER } from "./schedule/settings.ts";

/*
 * The provisioner and scheduled backups must not run on a restored etcd until the disks match it. Their pods start as
 * soon as the API does, so they are paused in the snapshot itself: docs/decisions/storage.md.
 */

/** Each path is replaced by one of the same length, so that no record of the database moves. */
const PAUSES = [
  // The provisioner waits for this file.
  [`${NODE_STATE_PATH}/adopted`, `${NODE_STATE_PATH}/pending`],
  // A backup fails without its settings.
  [SETTINGS_FOLDER, "/.restore"],
] as const;

const WORKLOADS = new RegExp(
  `^/registry/(?:pods|replicasets|deployments|jobs|cronjobs)/${STORAGE_NAMESPACE}/`,
);

/** A copy of the snapshot in which both are paused until castle applies them again. */
export function pauseWorkloads(snapshot: Buffer): Buffer {
  const copy = Buffer.from(snapshot);
  const database = extractDatabase(copy, "the backup");
  // The values are views of the database.
  for (const [key, { value }] of new EtcdHistory(database).keysAt()) {
    if (!WORKLOADS.test(key)) continue;
    for (const [path, paused] of PAUSES)
      for (let at = value.indexOf(path); at !== -1; at = value.indexOf(path, at + 1)) value.write(paused, at);
  }
  createHash("sha256").update(database).digest().copy(copy, database.byteLength);
  return copy;
}

const specShape = z.object({ spec: z.unknown() });

/** Whether this workload of castle's storage is still as a restore has left it. */
export async function isPaused(
  api: Api,
  kind: ResourceKind,
  name: string,
  signal: AbortSignal,
): Promise<boolean> {
  const found = await find(
    api,
    { ...kind, shape: specShape },
    { namespace: STORAGE_NAMESPACE, name, signal },
  );
  return PAUSES.some(([, paused]) => JSON.stringify(found ?? {}).includes(paused));
}
