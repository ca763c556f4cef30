import { mapValues } from "es-toolkit";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleNode, MachinePatch } from "../../spec/castle.ts";
import { isMapping } from "../../spec/config-tree.ts";
import { UNKNOWN_MAC } from "../../spec/successor.ts";
import {
  type Card,
  type CardReference,
  canMatch,
  listAddressLinks,
  listSelectors,
} from "./card-selectors.ts";

/* An adopted configuration was written for the cards of one machine. Another machine has to fit it. */

type Documents = readonly MachinePatch[];

/** The last octet tells several unknown cards apart. */
const UNKNOWN = new RegExp(`${UNKNOWN_MAC.slice(0, -2)}[\\da-f]{2}`, "gi");
const ANY_MAC = /(?:[\da-f]{2}:){5}[\da-f]{2}/i;

function isOpen(reference: CardReference): reference is MachinePatch {
  return JSON.stringify(reference).search(UNKNOWN) >= 0;
}

function fill(selector: MachinePatch, mac: string): MachinePatch {
  return mapValues(selector, (value) => (typeof value === "string" ? value.replaceAll(UNKNOWN, mac) : value));
}

function replaceSelectors(documents: Documents, macs: ReadonlyMap<unknown, string | undefined>): Documents {
  const replace = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(replace);
    if (!isMapping(value)) return value;
    const mac = macs.get(value);
    return mac === undefined ? mapValues(value, replace) : fill(value, mac);
  };
  return documents.map(replace).filter(isMapping);
}

/** The selectors that still lack the MAC address of their card. */
export function listOpenSelectors(documents: Documents, { address }: CastleNode): Documents {
  return [...listSelectors(documents, address).values()].filter(isOpen);
}

/** Takes the MAC addresses that castle.yaml does not have from the configuration that the node runs. */
export function keepCards(wanted: Documents, node: CastleNode, active: Documents): Documents {
  const [open, pinned] = [listSelectors(wanted, node.address), listSelectors(active, node.address)];
  const macs = [...open].map(
    ([key, selector]) => [selector, ANY_MAC.exec(JSON.stringify(pinned.get(key) ?? {}))?.[0]] as const,
  );
  return replaceSelectors(wanted, new Map(macs));
}

/**
 * Fills in the unknown MAC addresses where only one choice of cards is possible.
 * @throws CastleError infra/install-refused if the node would lose its address
 */
export function pinCards(documents: Documents, node: CastleNode, cards: readonly Card[]): Documents {
  const members = findMembers(documents, node, cards);
  const open = members.filter(isOpen);
  const named = [...members, ...listSelectors(documents, node.address).values()];
  const isTaken = (card: Card) =>
    named.some((one) => (isMapping(one) ? JSON.stringify(one).includes(card.mac) : canMatch(one, card)));
  // A bond takes the MAC address of its first card, which a DHCP reservation depends on.
  const free = cards
    .filter((card) => !isTaken(card))
    .toSorted((one, other) => Number(other.isUsed) - Number(one.isUsed));
  const chosen = chooseCards(open, free);
  if (chosen === undefined) throw refuse(node, cards, "castle cannot tell which cards belong to");
  const others = listOpenSelectors(documents, node).filter((selector) => !open.includes(selector));
  const rest = free.filter((card) => !chosen.includes(card) && !card.isUsed);
  const all = [...chosen, ...((others.length === 1 && chooseCards(others, rest)) || [])];
  return replaceSelectors(
    documents,
    new Map([...open, ...others].map((one, index) => [one, all[index]?.mac])),
  );
}

/** One card for each selector of one link, in which their order does not matter. */
function chooseCards(open: Documents, free: readonly Card[]): readonly Card[] | undefined {
  if (open.length === 0) return [];
  if (new Set(open).size < open.length) return undefined;
  const fitting = free.filter((card) => open.every((selector) => canMatch(fill(selector, card.mac), card)));
  return [
    fitting.filter(({ isUsed }) => isUsed),
    fitting.filter(({ isConnected }) => isConnected !== false),
    fitting,
  ].find(({ length }) => length === open.length);
}

/** The cards of the link that gets the node's address. */
function findMembers(
  documents: Documents,
  node: CastleNode,
  cards: readonly Card[],
): readonly CardReference[] {
  const links = listAddressLinks(documents, node.address);
  // The boot medium may lack this argument, and name the cards differently.
  const hasClassicNames = JSON.stringify([documents, node.adopted?.kernelArgs]).includes("net.ifnames=0");
  const findMatching = (among: readonly Card[]) =>
    links.find((link) =>
      link.cards.some((one) =>
        hasClassicNames && typeof one === "string" && /^eth\d+$/.test(one)
          ? true
          : !isOpen(one) && among.some((card) => canMatch(one, card)),
      ),
    );
  const [open, second] = links.filter((link) => link.cards.some(isOpen));
  const found = findMatching(cards.filter(({ isUsed }) => isUsed));
  if (found === undefined && second !== undefined)
    throw refuse(node, cards, "castle cannot tell which card is");
  const link = found ?? open ?? findMatching(cards.filter(({ isConnected }) => isConnected !== false));
  if (link !== undefined) return link.cards;
  if (links.every(({ hasFallback, usesDhcp }) => hasFallback && (usesDhcp || node.adopted?.dhcp))) return [];
  const wanted = links.flatMap((one) => one.cards).map((one) => JSON.stringify(one));
  throw refuse(node, cards, `no connected card matches ${wanted.join(" or ")}, which its patches select for`);
}

function refuse({ name, address, adopted }: CastleNode, cards: readonly Card[], reason: string): CastleError {
  const lines = cards.map(({ names, mac, driver, busPath, isConnected, isUsed }) => {
    const facts = [
      mac,
      driver,
      busPath,
      isConnected === false && "not connected",
      isUsed && `has ${address}`,
    ];
    return `\n  ${names[0]} (${facts.filter(Boolean).join(", ")})`;
  });
  const patches = `select its cards in the patches of adopted.nodes.${name}`;
  return new CastleError("infra/install-refused", {
    message: `${name} cannot be configured: ${reason} the link with ${address}. Its cards:${lines.join("") || " none"}`,
    hint: `${adopted?.like === undefined ? patches : `connect only the cards of that link and check nodes.overrides.${name}.mac, or ${patches}`}; then run castle up`,
    details: { node: name, address },
  });
}
