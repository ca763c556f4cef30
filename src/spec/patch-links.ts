import { mapValues } from "es-toolkit";
import type { MachinePatch, UserPatch } from "./castle.ts";
import { getAt, getList, isDeletion, isMapping, setAt } from "./config-tree.ts";

/* A link is an entry of machine.network.interfaces, one of its `vlans`, or a document. */

export const INTERFACES = "machine.network.interfaces";

export function isLinkDocument(content: unknown): boolean {
  const kind = String(getAt(content, "kind"));
  return /^(Bond|Bridge|DummyLink|Link|VLAN|VRF|Wireguard)Config$/.test(kind) && !isDeletion(content);
}

export function listLinks(patches: readonly Pick<UserPatch, "content">[]): readonly MachinePatch[] {
  return patches
    .flatMap(({ content }) => (isLinkDocument(content) ? [content] : getList(content, INTERFACES)))
    .flatMap((link) => [link, ...getList(link, "vlans")])
    .filter(isMapping);
}

/** @param change gets the objects that `listLinks` returns; undefined removes the link */
export function mapLinks(
  patch: UserPatch,
  change: (link: MachinePatch) => MachinePatch | undefined,
): UserPatch {
  const changeList = (owner: MachinePatch, path: string): MachinePatch => {
    const links = getList(owner, path).filter(isMapping);
    const changed = links
      .map(change)
      .filter(isMapping)
      .map((link) => changeList(link, "vlans"));
    return links.length === 0 ? owner : setAt(owner, path, changed);
  };
  const { content } = patch;
  if (!isMapping(content)) return patch;
  const changed = isLinkDocument(content) ? change(content) : changeList(content, INTERFACES);
  return { ...patch, content: changed ?? { machine: {} } };
}

/** With their prefix. */
export function listLinkAddresses(link: MachinePatch): readonly string[] {
  return [link["cidr"] ?? [], getList(link, "addresses")].flat().map(readAddress);
}

export function readAddress(entry: unknown): string {
  return String(getAt(entry, "address") ?? entry);
}

export function dropPrefix(address: string): string {
  return address.replace(/\/\d+$/, "");
}

export function hasAddress(link: MachinePatch, address: string): boolean {
  return listLinkAddresses(link).map(dropPrefix).includes(dropPrefix(address));
}

/** For IPv4, in the main table. */
export function isDefaultRoute(route: unknown): boolean {
  const destination = getAt(route, "network") ?? getAt(route, "destination") ?? "";
  return (
    (destination === "" || destination === "0.0.0.0/0") &&
    String(getAt(route, "gateway")).includes(".") &&
    (getAt(route, "table") ?? "main") === "main"
  );
}

/** Replaces names and addresses in all strings, unless they are part of a longer one. Ignores the letter case. */
export function replaceWords(
  tree: MachinePatch,
  words: ReadonlyMap<string, string>,
  skippedKeys?: RegExp,
): MachinePatch {
  const escaped = [...words.keys()].map((word) => word.replaceAll(/[^\w:-]/g, String.raw`\$&`));
  const pattern = new RegExp(String.raw`(?<![\w.-])(${escaped.join("|")})(?![\w-])`, "gi");
  return mapStrings(
    tree,
    (text) => text.replaceAll(pattern, (word) => words.get(word.toLowerCase()) ?? word),
    skippedKeys,
  );
}

export function mapStrings(
  tree: MachinePatch,
  change: (text: string) => string,
  skippedKeys?: RegExp,
): MachinePatch {
  const visit = (value: unknown): unknown => {
    if (typeof value === "string") return change(value);
    if (Array.isArray(value)) return value.map(visit);
    return isMapping(value) ? mapStrings(value, change, skippedKeys) : value;
  };
  return mapValues(tree, (value, key) => (skippedKeys?.test(key) ? value : visit(value)));
}

/** Leaves a JSON patch as it is. */
export function mapContent(patch: UserPatch, change: (content: MachinePatch) => MachinePatch): UserPatch {
  return isMapping(patch.content) ? { ...patch, content: change(patch.content) } : patch;
}
