import { CastleError } from "../../../errors/castle-error.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { listUserPatches } from "../../../spec/patch-translation.ts";
import { findNodeLink, hasOwnMetaNetwork, writeMetaNetwork } from "../../../talos/physical-config.ts";
import type { CastleRun } from "../../castle-run.ts";
import { NodeClients } from "../node-clients.ts";

/**
 * Lets a physical machine keep its address through a wipe: it may have had it only from its configuration.
 * @throws CastleError infra/plan-refused if it cannot
 */
export async function keepAddress(
  { castle, signal }: Pick<CastleRun, "castle" | "signal">,
  clients: NodeClients,
  node: CastleNode,
): Promise<void> {
  const { name, address, metal, adopted } = node;
  if (metal === undefined) return;
  // Without a static address, an adopted machine has it from DHCP.
  if (adopted !== undefined && !JSON.stringify(listUserPatches(castle, node)).includes(`"${address}/`))
    return;
  const client = await clients.trusted(node);
  if (await hasOwnMetaNetwork(client, { signal })) return;
  const link = await findNodeLink(client, address, { signal });
  if (link?.isCard === true)
    return writeMetaNetwork(client, castle.network, { address, link: link.name }, { signal });
  throw new CastleError("infra/plan-refused", {
    message: `${name} has the address ${address} on a bond, bridge or VLAN of its configuration, so castle would not find it after a wipe`,
    hint: "nothing was wiped. Store its network settings in the key 0x0a of META, as the Talos guide to metal network configuration describes",
    details: { node: name, address },
  });
}
