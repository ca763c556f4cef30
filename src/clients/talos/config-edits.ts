import { isDeepStrictEqual } from "node:util";
import type { MachinePatch } from "../../spec/castle.ts";
import { getAt, isDeletion, isMapping, mergeTrees } from "../../spec/config-tree.ts";
import { identifyDocument } from "../../spec/patch-translation.ts";
import { splitDocuments } from "./config-text.ts";

/** One step of a strategic merge patch. */
export interface ConfigEdit {
  /** apiVersion, kind and name; empty for the v1alpha1 document. */
  readonly header: MachinePatch;
  /** Empty for the whole document. A key may contain dots. */
  readonly path: readonly string[];
  readonly value: unknown;
}

const DELETION = { $patch: "delete" };
const HEADER = new Set(["apiVersion", "kind", "name"]);
/** Talos replaces these values. It appends to other lists, and merges other mappings. */
const REPLACED = /[.:](podSubnets|serviceSubnets|auditPolicy)$|^KubeAuditPolicyConfig:configuration$/;
/** Documents that mix the settings of one node with those of all. */
const SPLIT = /^(KubeNode|Kubelet|KubeAPIServer|Resolver|Sysctl)Config$/;
/** Plain maps, which Talos omits when they are empty. */
const MAPS = /[.:](nodeLabels|labels|taints)$/;

/** For example ":machine.network.hostname", or "LinkConfig/eth0:" for a whole document. */
export function locateEdit({ header, path }: Pick<ConfigEdit, "header" | "path">): string {
  return `${identifyDocument(header)}:${path.join(".")}`;
}

/** The section that `listEdits` can replace as a whole. */
export function locateSection({ header, path }: ConfigEdit): string {
  return locateEdit({ header, path: path.slice(0, "kind" in header ? 1 : 3) });
}

/**
 * The edits that turn one machine configuration into another.
 * @param forced sections to delete and set again, because Talos merges them in its own way
 */
export function listEdits(
  from: string,
  to: string,
  forced: ReadonlySet<string> = new Set(),
): readonly ConfigEdit[] {
  const [before, after] = [indexDocuments(from), indexDocuments(to)];
  return [...new Map([...before, ...after])].flatMap(([id, document]) => {
    const isHeader = ([key]: [string, unknown]) => id !== "" && HEADER.has(key);
    const header = Object.fromEntries(Object.entries(document).filter(isHeader));
    const body = Object.fromEntries(Object.entries(document).filter((entry) => !isHeader(entry)));
    if (!after.has(id)) return [{ header, path: [], value: DELETION }];
    const isSplit = SPLIT.test(id) && Object.keys(body).length > 0;
    if (!before.has(id) && !isSplit) return [{ header, path: [], value: body }];
    return compare(before.get(id) ?? header, document, { header, path: [] }, forced);
  });
}

type Place = Pick<ConfigEdit, "header" | "path">;

function compare(
  before: unknown,
  after: unknown,
  place: Place,
  forced: ReadonlySet<string>,
): readonly ConfigEdit[] {
  if (isDeepStrictEqual(before, after)) return [];
  const where = locateEdit(place);
  const set = (...values: readonly unknown[]) => values.map((value) => ({ ...place, value }));
  const [one, other] = [before ?? {}, after ?? (MAPS.test(where) ? {} : undefined)];
  if (other === undefined) return set(DELETION);
  if (forced.has(where)) return before === undefined ? set(after) : set(DELETION, after ?? {});
  if (REPLACED.test(where)) return set(after);
  if (isMapping(one) && isMapping(other) && Object.keys({ ...one, ...other }).length > 0) {
    return Object.keys({ ...one, ...other }).flatMap((key) =>
      compare(one[key], other[key], { ...place, path: [...place.path, key] }, forced),
    );
  }
  if (!Array.isArray(before) || !Array.isArray(after)) return set(after);
  if (isDeepStrictEqual(before, after.slice(0, before.length))) return set(after.slice(before.length));
  const merged = where.endsWith(".admissionControl") ? mergePlugins(before, after) : undefined;
  return merged === undefined ? set(DELETION, after) : set(merged);
}

/** Talos merges admission plugins by name. Undefined: something was removed, which a merge cannot do. */
function mergePlugins(before: readonly unknown[], after: readonly unknown[]): readonly unknown[] | undefined {
  const edits = before.map((plugin, index) =>
    compare(plugin, after[index], { header: {}, path: [] }, new Set()),
  );
  if (edits.flat().some(({ path, value }) => isDeletion(value) || path[0] === "name")) return undefined;
  const changed = edits.flatMap((own, index) =>
    toPatches(own).map((patch) => ({ name: getAt(before[index], "name"), ...patch })),
  );
  return [...changed, ...after.slice(before.length)];
}

/** One patch for each document, after one with its deletions. */
export function toPatches(edits: readonly ConfigEdit[]): readonly MachinePatch[] {
  return [true, false].flatMap((deletes) => {
    const patches = new Map<string, MachinePatch>();
    for (const { header, path, value } of edits.filter((edit) => isDeletion(edit.value) === deletes)) {
      const id = identifyDocument(header);
      const tree = path.reduceRight((inner, key) => ({ [key]: inner }), value);
      patches.set(id, mergeTrees(patches.get(id) ?? header, isMapping(tree) ? tree : {}));
    }
    return [...patches.values()];
  });
}

export function indexDocuments(config: string): ReadonlyMap<string, MachinePatch> {
  return new Map(splitDocuments(config).map((document) => [identifyDocument(document), document]));
}
