import { callNode } from "./single-response.ts";
import { calls } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";

export interface MachineService {
  /** For example etcd, kubelet, apid. */
  readonly id: string;
  /** The Talos name of the state, for example Running, Preparing, Waiting, Finished. */
  readonly state: string;
  /** Services without a health check say "unknown". */
  readonly health: "healthy" | "unhealthy" | "unknown";
  /** The service's last message: why it waits, or what its health check found. */
  readonly message: string;
}

/** The services of a node, in the order of their names. */
export async function listServices(
  client: TalosClient,
  settings: CallSettings = {},
): Promise<MachineService[]> {
  const answer = await callNode(client, calls.serviceList, {}, settings);
  return answer.services
    .map(({ id, state, events, health }): MachineService => {
      const message = events?.events.at(-1)?.msg ?? "";
      if (health === null || health.unknown) return { id, state, health: "unknown", message };
      if (health.healthy) return { id, state, health: "healthy", message };
      // After a stop, the health check says only "service not running", also if the next start failed to pull the image.
      return {
        id,
        state,
        health: "unhealthy",
        message: (state !== "Failed" && health.lastMessage) || message,
      };
    })
    .sort((left, right) => (left.id < right.id ? -1 : 1));
}

/** One of them; undefined: the node has not got that far, or has no such service. @throws CastleError talos/… */
export async function getService(
  client: TalosClient,
  id: string,
  settings: CallSettings = {},
): Promise<MachineService | undefined> {
  return (await listServices(client, settings)).find((service) => service.id === id);
}

/**
 * Restarts a service. Talos allows this for the kubelet, but not for etcd, apid or trustd. If the caller disconnects
 * before the service has stopped, Talos does not start it again (system.go in 1.11), so cancel only with a long
 * deadline.
 * @throws CastleError talos/…
 */
export const restartService = controlService(calls.serviceRestart);

/** Starts a stopped service; does nothing if it is running. @throws CastleError talos/… */
export const startService = controlService(calls.serviceStart);

function controlService(method: typeof calls.serviceStart) {
  return async (client: TalosClient, id: string, settings: CallSettings = {}): Promise<void> => {
    await callNode(client, method, { id }, settings);
  };
}

/** Talos finishes booting when no service is pending, including those of extensions. */
export function isPending({ state }: MachineService): boolean {
  return !["Running", "Finished", "Skipped"].includes(state);
}
