import { setTimeout as delay } from "node:timers/promises";
import type { HypervisorSettings } from "../settings.ts";
import { ApiError } from "./api-error.ts";
import type { Route } from "./route.ts";

/** How long Proxmox tries to take a lock in /etc/pve. */
const LOCK_TIMEOUT_MS = 10_000;
const POOL_ACTIONS = { POST: "create pool", PUT: "update pools", DELETE: "delete pool" };

/** Each host has one vote. */
export function hasQuorum({ hosts, outages }: HypervisorSettings): boolean {
  const votes = hosts.filter((host) => outages?.hosts?.has(host) !== true).length;
  return votes * 2 > hosts.length;
}

/** Resolves to the error of a lock in /etc/pve that cannot be taken. */
export async function failToLock({ timing }: HypervisorSettings, lock: string): Promise<string> {
  await delay(timing?.refusalDelay ?? LOCK_TIMEOUT_MS);
  return `cfs-lock '${lock}' error: no quorum!`;
}

/**
 * Without a quorum, /etc/pve is read-only. A host still answers reads, turns its machines off, and writes to its own
 * storage. Proxmox reports some of the other failures only in a task; the lab reports all of them in the response.
 * @throws ApiError 500
 */
export async function assertWritable(
  settings: HypervisorSettings,
  { method, path }: Route,
  values: ReadonlyMap<string, string>,
): Promise<void> {
  if (hasQuorum(settings)) return;
  // Proxmox corrects the jobs of moved machines while it lists them.
  if (path === "nodes/:host/replication")
    throw new ApiError(500, await failToLock(settings, "file-replication_cfg"));
  if (method === "GET" || /\/(storage|tasks|agent|status)\/(?!start)/.test(path)) return;
  if (/\/(qemu|start|clone|migrate)$/.test(path)) throw new ApiError(500, "cluster not ready - no quorum?");
  if (path.startsWith("nodes/")) {
    const file = `/etc/pve/nodes/${values.get("host")}/qemu-server/${values.get("vmid")}.conf.tmp.1`;
    throw new ApiError(500, `unable to open file '${file}' - Permission denied`);
  }
  const error = await failToLock(settings, path.startsWith("cluster/ha") ? "domain-ha" : "file-user_cfg");
  throw new ApiError(500, path === "pools" ? `${POOL_ACTIONS[method]} failed: ${error}` : error);
}
