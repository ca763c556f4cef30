import { z } from "zod";
import type { CallSettings, TalosClient } from "../../../clients/talos/client.ts";
import { serviceLog } from "../../../clients/talos/logs.ts";
import { parseJson } from "../../../support/json.ts";

/** How many log lines are read, and how long their messages stay relevant. */
const MAX_LOG_LINES = 200;
const RECENT_MS = 5 * 60_000;

/** Slow-disk warnings, from server/storage/wal and etcdserver/raft.go in etcd v3.6. */
const SLOW_DISK_MESSAGE = /^slow fdatasync|^leader failed to send out heartbeat on time; took too long/;

const lineShape = z.object({
  ts: z.string(),
  msg: z.string(),
  took: z.string().optional(),
  "expected-duration": z.string().optional(),
  "exceeded-duration": z.string().optional(),
});

/**
 * Reads a member's recent slow-disk warnings.
 * @throws CastleError talos/…
 */
export async function readSlowDiskLines(
  client: TalosClient,
  settings: CallSettings,
): Promise<readonly string[]> {
  const found: string[] = [];
  const since = Date.now() - RECENT_MS;
  for await (const line of serviceLog(client, "etcd", { ...settings, tail: MAX_LOG_LINES })) {
    // Talos may put a prefix before etcd's JSON.
    const entry = lineShape.safeParse(parseJson(line.slice(Math.max(0, line.indexOf("{"))))).data;
    if (entry === undefined || !SLOW_DISK_MESSAGE.test(entry.msg) || Date.parse(entry.ts) < since) continue;
    const took = entry.took ?? entry["exceeded-duration"];
    found.push(`${entry.ts} ${entry.msg}${took === undefined ? "" : ` (${took})`}`);
  }
  return found;
}
