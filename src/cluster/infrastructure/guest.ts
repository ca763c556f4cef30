import type { Guest } from "../../clients/machines/provider.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { queryOwnership } from "../../clients/talos/node-ownership.ts";
import type { CastleRun } from "./castle-run.ts";
import { type NodeClients, prepareOwnershipQuery } from "./node-clients.ts";

/** Gives a provider access to Talos on a node. Nothing is sent yet. */
export async function openGuest(
  { signal }: Pick<CastleRun, "signal">,
  clients: NodeClients,
  node: CastleNode,
): Promise<Guest> {
  const query = await prepareOwnershipQuery(clients, node, signal);
  return {
    client: await clients.trusted(node),
    readOwnership: async () => (await queryOwnership(query)).kind,
  };
}
