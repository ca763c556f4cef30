import { stringify } from "yaml";
import type { CastleNode, MachinePatch, Network } from "../spec/castle.ts";
import { getAt, getList, isMapping, setAt } from "../spec/config-tree.ts";
import { Secret } from "../support/secret.ts";
import { calls } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";
import { joinDocuments, splitDocuments } from "./config-text.ts";
import { pinInstallDisk } from "./install-config.ts";
import { addressStatuses, metaKeys, networkLinks } from "./kinds.ts";
import { getResource, listResources } from "./resources.ts";
import { singleResponse } from "./single-response.ts";

/* The configuration of a physical machine names a disk and a network card, which only the machine itself knows. */

export interface NodeLink {
  readonly name: string;
  /** Lower case. */
  readonly mac: string;
  /** False for a bond, a bridge or a VLAN. */
  readonly isCard: boolean;
}

/** The link that has this address now. Also available in maintenance mode. @throws CastleError talos/… */
export async function findNodeLink(
  client: TalosClient,
  address: string,
  settings: CallSettings,
): Promise<NodeLink | undefined> {
  const [addresses, links] = await Promise.all([
    listResources(client, addressStatuses, settings),
    listResources(client, networkLinks, settings),
  ]);
  const name = addresses.find(({ spec }) => spec.address.startsWith(`${address}/`))?.spec.linkName;
  const link = links.find(({ id }) => id === name);
  return link && { name: link.id, mac: link.spec.hardwareAddr, isCard: link.spec.kind === "" };
}

export interface Hardware {
  /** Undefined: the configuration keeps its own. */
  readonly disk: string | undefined;
  readonly mac: string | undefined;
}

const INTERFACES = "machine.network.interfaces";

export function pinHardware(config: Secret, node: CastleNode, { disk, mac }: Hardware): Secret {
  const pinCard = (card: MachinePatch) =>
    getList(card, "addresses").some((entry) => String(entry).startsWith(`${node.address}/`))
      ? setAt(card, "deviceSelector.hardwareAddr", mac)
      : card;
  const isOpen = mac !== undefined && node.mac === "" && node.adopted === undefined;
  return joinDocuments(
    splitDocuments(config.reveal()).map((written) => {
      const document = disk === undefined ? written : pinInstallDisk(written, disk);
      const cards = getList(document, INTERFACES).filter(isMapping);
      return isOpen && cards.length > 0 ? setAt(document, INTERFACES, cards.map(pinCard)) : document;
    }),
  );
}

/** The configuration for a machine that runs: `metal.disk` matters only while Talos is installed. */
export async function keepHardware(
  client: TalosClient,
  node: CastleNode,
  { wanted, active }: { readonly wanted: Secret; readonly active: string },
  settings: CallSettings,
): Promise<Secret> {
  if (node.metal === undefined || node.adopted !== undefined) return wanted;
  const disk = splitDocuments(active)
    .map((document) => getAt(document, "machine.install.disk"))
    .find((path) => typeof path === "string");
  const link = await findNodeLink(client, node.address, settings);
  return pinHardware(wanted, node, { disk, mac: link?.mac });
}

/** The key in META from which the metal platform reads its network settings. The console's dashboard writes it too. */
const NETWORK_KEY = 0x0a;
const MARK = "# Written by castle\n";

/** Whether the machine's owner has stored network settings in META, which a reset keeps. */
export async function hasOwnMetaNetwork(client: TalosClient, settings: CallSettings): Promise<boolean> {
  const stored = await getResource(
    client,
    metaKeys,
    `0x${NETWORK_KEY.toString(16).padStart(2, "0")}`,
    settings,
  );
  return stored !== undefined && !stored.spec.value.startsWith(MARK);
}

/** Stores the node's address in META, so that the machine has it without a configuration. */
export async function writeMetaNetwork(
  client: TalosClient,
  { prefix, gateway, dns }: Network,
  { address, link }: { readonly address: string; readonly link: string },
  settings: CallSettings,
): Promise<void> {
  const layer = "platform";
  const common = { family: "inet4", scope: "global", layer };
  const route = { table: "main", priority: 1024, type: "unicast", protocol: "static" };
  const network = {
    addresses: [{ address: `${address}/${prefix}`, linkName: link, flags: "permanent", ...common }],
    links: [{ name: link, up: true, layer }],
    routes: [{ gateway, outLinkName: link, ...route, ...common }],
    resolvers: [{ dnsServers: dns, layer }],
  };
  const request = { key: NETWORK_KEY, value: Buffer.from(MARK + stringify(network)) };
  singleResponse(client, "MetaWrite", await client.call(calls.metaWrite, request, settings));
}
