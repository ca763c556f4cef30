import { APID_PORT } from "./client-config.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { TalosClient, type Endpoint } from "../../clients/talos/client.ts";
import type { Credentials } from "../../clients/talos/talosconfig.ts";
import type { Infrastructure } from "./infrastructure.ts";
import type { OwnershipQuery } from "../../clients/talos/node-ownership.ts";

/** A node of the spec, or a machine that only etcd lists. */
type NodeAddress = Pick<CastleNode, "name" | "address">;

/** Connections to the nodes' machine API, one for each node, which are reused and closed together. */
export class NodeClients {
  readonly #run: { readonly infrastructure: Pick<Infrastructure, "reach"> };
  readonly credentials: Credentials;
  readonly #clients = new Map<string, TalosClient>();

  constructor(run: { readonly infrastructure: Pick<Infrastructure, "reach"> }, credentials: Credentials) {
    this.#run = run;
    this.credentials = credentials;
  }

  endpoint(node: NodeAddress): Promise<Endpoint> {
    return this.#run.infrastructure.reach(node.address, APID_PORT);
  }

  async trusted(node: NodeAddress): Promise<TalosClient> {
    const known = this.#clients.get(node.name);
    if (known !== undefined) return known;
    const endpoint = await this.endpoint(node);
    const client = new TalosClient({ endpoint, name: node.name, credentials: this.credentials });
    this.#clients.set(node.name, client);
    return client;
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
    this.#clients.clear();
  }
}

/** The arguments of `queryOwnership` for one node. */
export async function prepareOwnershipQuery(
  clients: NodeClients,
  node: NodeAddress,
  signal: AbortSignal,
): Promise<OwnershipQuery> {
  const endpoint = await clients.endpoint(node);
  return { endpoint, name: node.name, credentials: clients.credentials, signal };
}
