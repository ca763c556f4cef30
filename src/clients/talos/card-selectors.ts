import type { MachinePatch } from "../../spec/castle.ts";
import { getAt, getList, getMapping, isMapping } from "../../spec/config-tree.ts";
import { hasAddress, INTERFACES } from "../../spec/patch-links.ts";
import { runsDhcp } from "../../spec/successor.ts";
import { matchesPattern } from "../../support/pattern.ts";

/* How a machine configuration refers to network cards, in v1alpha1 and in the documents that replace it. */

export interface Card {
  /** The kernel's name first. */
  readonly names: readonly string[];
  /** Lower case. A bond does not change it. */
  readonly mac: string;
  readonly driver: string | undefined;
  readonly busPath: string | undefined;
  readonly pciID: string | undefined;
  readonly isConnected: boolean | undefined;
  /** It has the node's address, or is part of the link that has. */
  readonly isUsed: boolean;
}

/** A name, a `deviceSelector`, or the `selector` of a LinkAliasConfig. */
export type CardReference = string | MachinePatch;

export interface ConfiguredLink {
  readonly cards: readonly CardReference[];
  readonly usesDhcp: boolean;
  /** A plain card in v1alpha1: if it matches nothing, Talos runs DHCP on the real one. */
  readonly hasFallback: boolean;
}

type Documents = readonly MachinePatch[];

function listDevices(documents: Documents): Documents {
  return documents.flatMap((document) => getList(document, INTERFACES)).filter(isMapping);
}

function withVlans(device: MachinePatch): Documents {
  return [device, ...getList(device, "vlans").filter(isMapping)];
}

/** The links that have this static address, or else those that could get it from DHCP. */
export function listAddressLinks(documents: Documents, address: string): readonly ConfiguredLink[] {
  const find = (test: (link: MachinePatch) => boolean, usesDhcp: boolean) => [
    ...listDevices(documents)
      .filter((device) => withVlans(device).some(test))
      .map((device) => ({
        cards: isMapping(device["deviceSelector"])
          ? [device["deviceSelector"]]
          : resolveLink(documents, String(device["interface"])),
        usesDhcp,
        hasFallback: test(device) && (device["bond"] ?? device["bridge"]) === undefined,
      })),
    ...documents
      .filter(test)
      .map(({ name }) => ({ cards: resolveLink(documents, String(name)), usesDhcp, hasFallback: false })),
  ];
  const fixed = find((link) => hasAddress(link, address), false);
  if (fixed.length > 0) return fixed;
  return find(runsDhcp, true);
}

/** Follows VLANs, bridges, bonds and aliases down to the cards. */
function resolveLink(documents: Documents, name: string, above: readonly string[] = []): CardReference[] {
  if (above.includes(name)) return [];
  const ofDevices = listDevices(documents).flatMap((device) => {
    const own = device["deviceSelector"] ?? device["interface"];
    const isParent = getList(device, "vlans").some((vlan) =>
      name.endsWith(`.${String(getAt(vlan, "vlanId"))}`),
    );
    if (isParent || getAt(device, "bridgePort.master") === name) return [own];
    const paths = own === name ? ["bond.interfaces", "bond.deviceSelectors", "bridge.interfaces"] : [];
    return paths.flatMap((path) => getList(device, path));
  });
  const ofDocuments = documents
    .filter((document) => [name, name.replace(/\d+$/, "%d")].includes(String(document["name"])))
    .flatMap((document) =>
      [getList(document, "links"), document["parent"] ?? document["selector"] ?? []].flat(),
    );
  const below = [...ofDevices, ...ofDocuments];
  if (below.length === 0) return [name];
  return below.flatMap((one) =>
    isMapping(one) ? [one] : resolveLink(documents, String(one), [...above, name]),
  );
}

const numberSelectors = (key: string, selectors: readonly unknown[]) =>
  selectors.filter(isMapping).map((selector, index) => [`${key} ${index}`, selector] as const);

const getSelector = ({ deviceSelector }: MachinePatch) => deviceSelector;

/** By keys that stay the same when the selectors or other links change, as far as the configuration allows. */
export function listSelectors(documents: Documents, address: string): ReadonlyMap<string, MachinePatch> {
  const devices = listDevices(documents);
  const selecting = devices.filter((device) => isMapping(device["deviceSelector"]));
  const own = selecting.filter((device) => withVlans(device).some((link) => hasAddress(link, address)));
  return new Map([
    ...numberSelectors("own", own.map(getSelector)),
    ...numberSelectors("other", selecting.filter((device) => !own.includes(device)).map(getSelector)),
    ...devices.flatMap((one) =>
      numberSelectors(`bond ${String(one["interface"])}`, getList(one, "bond.deviceSelectors")),
    ),
    ...documents
      .filter(({ kind }) => kind === "LinkAliasConfig")
      .flatMap((alias) => numberSelectors(`alias ${String(alias["name"])}`, [getMapping(alias, "selector")])),
  ]);
}

const PROPERTIES: Readonly<Record<string, "mac" | "driver" | "busPath" | "pciID">> = {
  hardwareAddr: "mac",
  permanentAddr: "mac",
  driver: "driver",
  busPath: "busPath",
  pciID: "pciID",
  "mac(link.hardware_addr)": "mac",
  "mac(link.permanent_addr)": "mac",
  "link.driver": "driver",
  "link.bus_path": "busPath",
};

/** False only if it is certain that Talos does not select this card. */
export function canMatch(reference: CardReference, card: Card): boolean {
  if (typeof reference === "string") return card.names.includes(reference);
  const { match } = reference;
  const alternatives = typeof match === "string" ? parseExpression(match) : [Object.entries(reference)];
  return alternatives.some((conditions) =>
    conditions.every(([key, pattern]) => {
      const property = PROPERTIES[key];
      const value = property && card[property];
      return (
        !value ||
        typeof pattern !== "string" ||
        pattern === "" ||
        matchesPattern(value, pattern.toLowerCase()) ||
        matchesPattern(value, pattern)
      );
    }),
  );
}

const FIELD = String.raw`(?<field>link\.\w+|mac\(link\.\w+\))`;
const TEXT = `["'](?<text>[^"']*)["']`;
const COMPARISONS = [
  `${FIELD}==${TEXT}`,
  String.raw`glob\(${TEXT},${FIELD}\)`,
  String.raw`${FIELD}\.startsWith\(${TEXT}\)`,
].map((form) => new RegExp(`^${form}$`));

const parseTerm = (term: string) => {
  const { field = "", text = "" } = COMPARISONS.map((form) => form.exec(term)).find(Boolean)?.groups ?? {};
  return [field, term.includes(".startsWith(") ? `${text}*` : text] as const;
};

/** Reads CEL that joins simple comparisons with && and ||. Any other expression has no known condition. */
function parseExpression(expression: string): (readonly [string, unknown])[][] {
  const alternatives = expression
    .replaceAll(/\s/g, "")
    .split("||")
    .map((one) => one.split("&&").map(parseTerm));
  return alternatives.flat().some(([field]) => field === "") ? [[]] : alternatives;
}
