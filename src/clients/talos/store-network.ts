import { z } from "zod";
import type { Castle } from "../../spec/castle.ts";
import { calls } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";
import { metaKeys } from "./kinds.ts";
import { formatMetaNetwork, META_NETWORK_KEY } from "./meta-network.ts";
import type { NodeLink } from "./physical-config.ts";
import { getResource, listResources } from "./resources.ts";
import { callNode } from "./single-response.ts";

/* A reset keeps META, from which the metal platform reads its network. It has the format of Talos' own resources. */

/** The console's dashboard writes the same key. */
const MARK = "# Written by castle\n";
const layer = "platform";

const linkSpecs = {
  namespace: "network",
  type: "LinkSpecs.net.talos.dev",
  spec: z.looseObject({
    name: z.string(),
    kind: z.string().default(""),
    parentName: z.string().optional(),
    masterName: z.string().optional(),
    bridgeSlave: z.object({ masterName: z.string().optional() }).optional(),
  }),
};
const operatorSpecs = {
  namespace: "network",
  type: "OperatorSpecs.net.talos.dev",
  spec: z.looseObject({ operator: z.string(), linkName: z.string() }),
};

type LinkSpec = z.infer<typeof linkSpecs.spec>;

/** Not WireGuard, for example, because META is not encrypted. */
const STORED_KINDS: ReadonlySet<string> = new Set(["", "bond", "bridge", "vlan"]);

/** Whether the machine's owner has stored network settings in META. */
export async function hasOwnMetaNetwork(client: TalosClient, settings: CallSettings): Promise<boolean> {
  const id = `0x${META_NETWORK_KEY.toString(16).padStart(2, "0")}`;
  const stored = await getResource(client, metaKeys, id, settings);
  return stored !== undefined && !stored.spec.value.startsWith(MARK);
}

/**
 * Stores the link with the node's address as it is now, so that the machine has it without a configuration.
 * @returns false if the node does not report how that link is built from its cards
 */
export async function storeNetwork(
  client: TalosClient,
  castle: Pick<Castle, "network">,
  { name, address, isCard, isStatic }: NodeLink & { readonly address: string; readonly isStatic: boolean },
  settings: CallSettings,
): Promise<boolean> {
  const [specs, running] = await Promise.all([
    listResources(client, linkSpecs, settings),
    listResources(client, operatorSpecs, settings),
  ]);
  const links = listStack(
    specs.map(({ spec }) => spec),
    name,
  ).map((link) => ({ ...link, layer }));
  if (!isCard && links.length < 2) return false;
  const operators = running
    .filter(({ spec }) => !isStatic && spec.operator === "dhcp4" && spec.linkName === name)
    .map(({ spec }) => ({ ...spec, layer }));
  const network =
    operators.length > 0
      ? JSON.stringify({ links, operators })
      : formatMetaNetwork(castle, address, { name, links });
  const request = { key: META_NETWORK_KEY, value: Buffer.from(MARK + network) };
  await callNode(client, calls.metaWrite, request, settings);
  return true;
}

/** The link, followed by its parent or members, down to the cards. */
function listStack(specs: readonly LinkSpec[], name: string): readonly LinkSpec[] {
  const link: LinkSpec = specs.find((spec) => spec.name === name) ?? { name, kind: "", up: true };
  if (!STORED_KINDS.has(link.kind)) return [];
  const others = specs.filter((spec) => spec !== link);
  const members = others.filter((spec) => (spec.masterName ?? spec.bridgeSlave?.masterName) === name);
  const below = link.parentName ? [link.parentName] : members.map((member) => member.name);
  return [link, ...below.flatMap((one) => listStack(others, one))];
}
