import { type Document, isMap, isScalar } from "yaml";
import type { Castle } from "./castle.ts";
import { getAt, isMapping } from "./config-tree.ts";
import type { Path } from "./problem.ts";
import { dropDomain } from "./identity.ts";

/** The sections of castle.yaml whose keys are nodes. */
export const NODE_SECTIONS = [
  ["nodes", "patches"],
  ["nodes", "overrides"],
  ["adopted", "nodes"],
] as const;

/** The name of the node that has this name or full host name, in any letter case. Other text is returned as it is. */
export function resolveNodeName({ nodes }: Pick<Castle, "nodes">, given: string): string {
  const wanted = normalizeName(
    given,
    nodes.flatMap(({ hostname }) => hostname ?? []),
  );
  return nodes.some(({ name }) => name === wanted) ? wanted : given;
}

/** A name in another domain keeps that domain, because it may be a node of another cluster. */
function normalizeName(given: string, hostnames: readonly unknown[]): string {
  const name = given.toLowerCase().replace(/\.$/, "");
  return hostnames.includes(name) ? dropDomain(name) : name;
}

/** @param spec castle.yaml as plain data, valid or not */
function listHostnames(spec: unknown): readonly unknown[] {
  return [getAt(spec, "nodes"), getAt(spec, "nodes.pools")]
    .filter(isMapping)
    .flatMap((pools) => Object.values(pools))
    .flatMap((pool) => getAt(pool, "names"));
}

export interface NodeKeyProblem {
  readonly offset: number;
  readonly path: readonly string[];
  readonly message: string;
  readonly hint: string;
}

/**
 * Replaces the keys of `NODE_SECTIONS` with the names of their nodes.
 * @returns the keys that name the node of an earlier key in another way
 */
export function normalizeNodeKeys(document: Document, spec: unknown): readonly NodeKeyProblem[] {
  const hostnames = listHostnames(spec);
  return NODE_SECTIONS.flatMap((section) => {
    const map = document.getIn(section);
    const seen = new Map<string, string>();
    return (isMap(map) ? map.items : []).flatMap(({ key, value }) => {
      if (!isScalar(key)) return [];
      const written = String(key.value);
      const name = normalizeName(written, hostnames);
      const first = seen.get(name) ?? written;
      seen.set(name, first);
      key.value = name;
      const like = isMap(value) ? value.get("like", true) : undefined;
      if (isScalar(like) && typeof like.value === "string") like.value = normalizeName(like.value, hostnames);
      if (first === written) return [];
      const message = `${first} and ${written} in ${section.join(".")} are the same node`;
      return {
        offset: key.range?.[0] ?? 0,
        path: [...section, name],
        message,
        hint: "merge them into one entry",
      };
    });
  });
}

/** The same path with the node's key as castle.yaml spells it. */
export function toWrittenPath(spec: unknown, path: readonly [string, ...Path]): readonly [string, ...Path] {
  const section = NODE_SECTIONS.find(([one, other]) => one === path[0] && other === path[1]);
  const entries = section && getAt(spec, section.join("."));
  if (section === undefined || !isMapping(entries)) return path;
  const hostnames = listHostnames(spec);
  const key = Object.keys(entries).find((one) => normalizeName(one, hostnames) === path[2]);
  return key === undefined ? path : [...section, key, ...path.slice(3)];
}
