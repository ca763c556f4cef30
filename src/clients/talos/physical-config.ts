import { isDeepStrictEqual } from "node:util";
import type { CastleNode, MachinePatch } from "../../spec/castle.ts";
import { getAt, getList, isMapping, setAt } from "../../spec/config-tree.ts";
import { INTERFACES } from "../../spec/patch-links.ts";
import type { Secret } from "../../support/secret.ts";
import type { Card } from "./card-selectors.ts";
import type { CallSettings, TalosClient } from "./client.ts";
import { joinDocuments, splitDocuments } from "./config-text.ts";
import { pinInstallDisk } from "./install-config.ts";
import { addressStatuses, networkLinks } from "./kinds.ts";
import { keepCards, listOpenSelectors, pinCards } from "./pin-cards.ts";
import { listResources } from "./resources.ts";

/* The configuration of a physical machine names a disk and a network card, which only the machine itself knows. */

export interface NodeLink {
  readonly name: string;
  /** Lower case. */
  readonly mac: string;
  /** False for a bond, a bridge or a VLAN. */
  readonly isCard: boolean;
  /** All cards of the machine. */
  readonly cards: readonly Card[];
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
  const held = addresses.find(({ spec }) => spec.address.startsWith(`${address}/`))?.spec;
  const link = links.find(({ id }) => id === held?.linkName);
  if (link === undefined) return undefined;
  const used = new Set([link]);
  for (const {
    spec: { index = -1, linkIndex = -1 },
  } of used) {
    for (const lower of links)
      if (lower.spec.masterIndex === index || lower.spec.index === linkIndex) used.add(lower);
  }
  const cards = links
    .filter(({ spec }) => spec.kind === "" && spec.type === "ether")
    .map((card): Card => {
      const { altNames, permanentAddr, hardwareAddr, driver, busPath, pciID, linkState } = card.spec;
      const [names, mac] = [[card.id, ...altNames], permanentAddr || hardwareAddr];
      return { names, mac, driver, busPath, pciID, isConnected: linkState, isUsed: used.has(card) };
    });
  const { hardwareAddr: mac, kind } = link.spec;
  return {
    name: link.id,
    mac,
    isCard: kind === "",
    cards,
  };
}

export interface Hardware {
  /** Undefined: the configuration keeps its own. */
  readonly disk: string | undefined;
  readonly mac: string | undefined;
  /** Undefined: the configuration is known to fit them. */
  readonly cards?: readonly Card[] | undefined;
}

/** @throws CastleError infra/install-refused */
export function pinHardware(config: Secret, node: CastleNode, hardware: Hardware): Secret {
  const { disk, mac } = hardware;
  const documents = splitDocuments(config.reveal());
  const pinCard = (card: MachinePatch) =>
    getList(card, "addresses").some((entry) => String(entry).startsWith(`${node.address}/`))
      ? setAt(card, "deviceSelector.hardwareAddr", mac)
      : card;
  const isOpen = mac !== undefined && node.mac === "" && node.adopted === undefined;
  return joinDocuments(
    (hardware.cards === undefined ? documents : pinCards(documents, node, hardware.cards)).map((written) => {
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
  if (node.metal === undefined) return wanted;
  const [written, running] = [splitDocuments(wanted.reveal()), splitDocuments(active)];
  const kept = keepCards(written, node, running);
  const link = await findNodeLink(client, node.address, settings);
  const cards = listOpenSelectors(kept, node).length > 0 ? (link?.cards ?? []) : undefined;
  const pinned = pinHardware(joinDocuments(kept), node, {
    disk: findPinnedDisk(running, node),
    mac: link?.mac,
    cards,
  });
  return isDeepStrictEqual(splitDocuments(pinned.reveal()), written) ? wanted : pinned;
}

/** Undefined if an adopted configuration selects its disk in a way of its own. */
function findPinnedDisk(documents: readonly MachinePatch[], { adopted }: CastleNode): string | undefined {
  const disk = documents
    .map((document) =>
      document["kind"] === "UnattendedInstallConfig"
        ? /"(\/dev\/[^"]+)"/.exec(String(getAt(document, "provisioning.diskSelector.match")))?.[1]
        : getAt(document, "machine.install.disk"),
    )
    .find((path) => typeof path === "string");
  if (disk === undefined || adopted === undefined) return disk;
  // The owner of an adopted machine may replace a kernel name in its patches.
  if (adopted.like === undefined && !disk.startsWith("/dev/disk/")) return undefined;
  return documents.every((one) => isDeepStrictEqual(pinInstallDisk(one, disk), one)) ? disk : undefined;
}
