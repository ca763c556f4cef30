import type { ProxmoxClient } from "./proxmox-client.ts";
import { isRefusal, noQuorumError } from "./proxmox-failure.ts";
import { ClusterStatusResponse } from "./proxmox-responses.ts";

/**
 * Whether Proxmox is known to have no quorum. That takes Sys.Audit on `/`; other tokens learn it from their first write.
 * Counting the hosts would not do: one of two has a quorum if a QDevice votes for it.
 */
export async function lacksQuorum(client: ProxmoxClient, signal?: AbortSignal): Promise<boolean> {
  const status = await client.get("cluster/status", ClusterStatusResponse, signal).catch((error: unknown) => {
    if (!isRefusal(error)) throw error;
    return [];
  });
  return status.some(({ quorate }) => quorate === 0);
}

/** @throws CastleError infra/no-quorum */
export async function assertQuorum(client: ProxmoxClient, signal?: AbortSignal): Promise<void> {
  if (!(await lacksQuorum(client, signal))) return;
  const offline = [...(await client.hosts(signal))].filter(([, status]) => status === "offline");
  throw noQuorumError(offline.map(([host]) => host));
}
