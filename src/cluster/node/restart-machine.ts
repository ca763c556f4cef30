import type { ChangeOptions, ShutdownOptions } from "../../clients/machines/provider.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { NodeClients } from "../infrastructure/node-clients.ts";
import { openGuest } from "../infrastructure/guest.ts";
import { getShare } from "../infrastructure/providers.ts";

/**
 * Restarts a node gracefully: Talos releases the VIP and stops etcd first. A virtual machine gets its pending changes
 * while it is off. A physical one reboots itself, because castle could not switch it on again.
 * @throws CastleError infra/machine-running, infra/foreign-machine, infra/start-failed, talos/unreachable
 */
export async function restartMachine(
  run: CastleRun,
  clients: NodeClients,
  node: CastleNode,
  options: ChangeOptions & Pick<ShutdownOptions, "timeout">,
): Promise<void> {
  const { provider, run: own } = await getShare(run, node);
  await provider.restart(own, node, {
    ...options,
    guest: await openGuest(run, clients, node),
    bootTimeout: run.timeout,
  });
}
