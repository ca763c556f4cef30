import type { CastleNode } from "../../../spec/castle.ts";
import { NodeClients } from "../node-clients.ts";
import { openGuest } from "../guest.ts";
import { getShare, type MachineSources } from "../providers.ts";

/**
 * Lets a physical machine keep its address through a wipe: it may have had it only from its configuration.
 * @throws CastleError infra/plan-refused if it cannot
 */
export async function keepAddress(
  run: MachineSources,
  clients: NodeClients,
  node: CastleNode,
): Promise<void> {
  const { provider, run: own } = await getShare(run, node);
  await provider.prepareWipe?.(own, node, await openGuest(run, clients, node));
}
