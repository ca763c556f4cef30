import { isDeepStrictEqual } from "node:util";
import { matchesPattern } from "../support/pattern.ts";
import { ADOPTED_NODES } from "./adoption.ts";
import type { Castle, CastleNode, MachinePatch, UserPatch } from "./castle.ts";
import { getMapping, isDeletion, isMapping, omitAt } from "./config-tree.ts";
import type { Draft } from "./draft.ts";
import { formatPath } from "./problem.ts";
import { deriveMac } from "./identity.ts";
import { omitIdentity } from "./node-identity.ts";
import { ZONE_LABEL } from "./node-labels.ts";
import { mapContent, mapStrings, replaceWords } from "./patch-links.ts";
import { listUserPatches, translatePatches } from "./patch-translation.ts";
import { type AdoptedNode, fitNetwork, toSuccessor, UNKNOWN_MAC } from "./successor.ts";

/** Gives each node with `like` the settings of that adopted node, without its identity. */
export function addSiblingSettings(castle: Castle, draft: Draft): Castle {
  const originals = castle.nodes.filter(({ adopted }) => adopted !== undefined && adopted.like === undefined);
  const nodes = castle.nodes.map((node) => {
    const { adopted } = node;
    if (adopted?.like === undefined) return node;
    const found = originals.find(({ name }) => name === adopted.like);
    const sibling = found && toSuccessor(castle, found);
    if (sibling?.adopted !== undefined) {
      const labels = { ...deriveLabels(castle, originals, sibling, node), ...node.labels };
      return copySettings(castle, { ...sibling, adopted: sibling.adopted }, { ...node, labels, adopted });
    }
    const path = [...ADOPTED_NODES, node.name, "like"];
    draft.problem(path, {
      message: `${formatPath(path)} is ${adopted.like}, expected an adopted node of this cluster`,
      hint: `name one with the same settings: ${originals.map(({ name }) => name).join(", ")}`,
    });
    return node;
  });
  return { ...castle, nodes };
}

export const MAC = /\b[\da-f]{2}(:[\da-f]{2}){5}\b/gi;

const MAC_PATTERN = /\b([\da-f]{2}:){1,5}[\da-f]{0,2}\*[\da-f:*]*/gi;

/** Here, the address of the sibling is that of a server. */
const SERVERS = /^(nameservers|gateway|endpoint|image)$/;

function copySettings(castle: Castle, sibling: AdoptedNode, declared: AdoptedNode): CastleNode {
  const cards = sibling.nics.map(({ address: _address, ...card }, index) => ({
    ...card,
    mac: deriveMac(castle.name, `${declared.name}/net${index + 1}`),
  }));
  const node = { ...declared, nics: declared.nics.length > 0 || declared.metal ? declared.nics : cards };
  const words = pairIdentities(sibling, node);
  const own = new Set(words.values());
  // Numbered, because talosctl merges the entries that have equal selectors.
  const unknown = [...new Set(JSON.stringify(sibling.adopted.patches).toLowerCase().match(MAC))];
  const hide = (mac: string) =>
    UNKNOWN_MAC.slice(0, -2) + (unknown.indexOf(mac.toLowerCase()) + 1).toString(16).padStart(2, "0");
  const fitPattern = (pattern: string) => {
    const [, mac = pattern] = [...words].find(([old]) => matchesPattern(old, pattern.toLowerCase())) ?? [];
    return mac === UNKNOWN_MAC || matchesPattern(mac, pattern.toLowerCase()) ? pattern : mac;
  };
  const copy = (patch: UserPatch) =>
    mapContent(patch, (content) =>
      mapStrings(replaceWords(omitHostname(content), words, SERVERS), (text) =>
        text.replaceAll(MAC, (mac) => (own.has(mac) ? mac : hide(mac))).replaceAll(MAC_PATTERN, fitPattern),
      ),
    );
  const { schematic, installer, link, ...system } = sibling.adopted;
  const { contract, platform, patches, ...stated } = node.adopted;
  const hasSameImage = isDeepStrictEqual(node.extensions.toSorted(), sibling.extensions.toSorted());
  const templates = sibling.role === node.role ? sibling.patches.filter(isOfNode) : [];
  return fitNetwork(castle, {
    ...node,
    adopted: {
      ...system,
      ...(hasSameImage && { schematic, installer }),
      ...(contract !== "" && { contract }),
      ...(platform !== "" && { platform }),
      link: link?.replace(/^\w+/, (card) => words.get(card) ?? card),
      dhcp: false,
      ...stated,
      vm: { ...system.vm, ...stated.vm },
      isSuccessor: true,
      patches: [...system.patches.map((patch) => omitIdentity(copy(patch), node)), ...patches],
    },
    patches: [
      ...node.patches.filter((patch) => !isOfNode(patch)).map((patch) => omitIdentity(patch, node)),
      ...templates.flatMap((patch) => fillTemplates(patch, new Map([...words, [sibling.name, node.name]]))),
      ...node.patches.filter(isOfNode),
    ],
  });
}

function isOfNode({ origin }: UserPatch): boolean {
  return origin.path[1] === "overrides" || origin.path[1] === "patches";
}

/** The node gets its own when its configuration is rendered. */
function omitHostname(content: MachinePatch): MachinePatch {
  if (content["kind"] === "HostnameConfig" && !isDeletion(content)) return { machine: {} };
  return "kind" in content ? content : { machine: {}, ...omitAt(content, "machine.network.hostname") };
}

/** The IP and MAC addresses of one node, each with that of the other, in lower case. */
export function pairIdentities(from: CastleNode, to: CastleNode): ReadonlyMap<string, string> {
  const pairs = [from, ...from.nics].flatMap(({ mac, address }, index) => {
    const other = [to, ...to.nics][index];
    const macs = [mac, other?.mac === "" ? UNKNOWN_MAC : other?.mac].map((one) => one?.toLowerCase());
    return [
      [address, other?.address].map((one) => one?.split("/")[0]),
      macs,
      macs.map((one) => one && `enx${one.replaceAll(":", "")}`),
    ];
  });
  return new Map(pairs.flatMap(([one, other]) => (one && other ? [[one, other] as const] : [])));
}

/** Settings that every node has with its own name or address. */
const TEMPLATES = /\.(cert\w*SANs|(valid|advertised|listen)Subnets|extraArgs\.(?!provider-id)[^.]+)$/;

function fillTemplates(patch: UserPatch, words: ReadonlyMap<string, string>): readonly UserPatch[] {
  const select = (tree: MachinePatch, path: string): MachinePatch =>
    Object.fromEntries(
      Object.entries(tree).flatMap(([key, value]) => {
        if (isMapping(value)) {
          const inner = select(value, `${path}.${key}`);
          return Object.keys(inner).length === 0 ? [] : [[key, inner]];
        }
        const filled = replaceWords({ value }, words)["value"];
        return TEMPLATES.test(`${path}.${key}`) && !isDeepStrictEqual(filled, value) ? [[key, filled]] : [];
      }),
    );
  if (!isMapping(patch.content) || "name" in patch.content) return [];
  const { apiVersion, kind } = patch.content;
  const fields = select(patch.content, "");
  const content = kind === undefined ? fields : { apiVersion, kind, ...fields };
  return Object.keys(fields).length === 0 ? [] : [{ ...patch, content }];
}

/** The labels that say where a node is: those of a node on the same host, or else its own host and name. */
function deriveLabels(
  castle: Castle,
  originals: readonly CastleNode[],
  sibling: CastleNode,
  node: CastleNode,
): Readonly<Record<string, string>> {
  const read = (one: CastleNode): MachinePatch =>
    Object.fromEntries([
      ...Object.entries(one.labels),
      ...translatePatches(listUserPatches(castle, one)).flatMap((patch) =>
        Object.entries(getMapping(patch, "machine.nodeLabels")),
      ),
    ]);
  const others = originals.map((one) => ({ host: one.host, labels: read(one) }));
  const entries = Object.entries(read(sibling)).flatMap(([key, value]) => {
    const hosts = new Set(others.filter(({ labels }) => labels[key] === value).map(({ host }) => host));
    const isCommon = hosts.size > 1 && others.every(({ labels }) => (labels[key] ?? value) === value);
    if (isCommon || typeof value !== "string") return [];
    if (key !== ZONE_LABEL && value !== sibling.host)
      return value === sibling.name ? [[key, node.name] as const] : [];
    const neighbor = others.find(({ host, labels }) => host === node.host && key in labels)?.labels[key];
    return [[key, typeof neighbor === "string" ? neighbor : node.host] as const];
  });
  return Object.fromEntries(entries);
}
