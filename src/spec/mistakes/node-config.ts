import type { MachinePatch, UserPatch, JsonOperation } from "../castle.ts";
import { getAt, getList, getMapping, isDeletion, isMapping, nestAt, valueAt } from "../config-tree.ts";
import { identifyDocument } from "../patch-translation.ts";
import { isJsonPatch } from "../user-patches.ts";

/** What the user's patches add up to on one node. */
export interface NodeConfig {
  /** With the settings of the newer documents that replace its sections. */
  readonly v1alpha1: Record<string, unknown>;
  readonly documents: readonly Record<string, unknown>[];
}

/** The lists that a later patch replaces. Talos appends to the others. */
const REPLACED_LISTS = new Set(["podSubnets", "serviceSubnets", "ingress", "ports", "feature-gates"]);

/**
 * Applies patches as talosctl does, but to an empty configuration, so it needs no program and rejects nothing.
 * @param patches from `translatePatches`
 * @param cards the number of network cards that castle configures, which JSON patches count
 */
export function mergePatches(patches: readonly UserPatch["content"][], cards = 0): NodeConfig {
  const interfaces = Array.from({ length: cards }, () => ({}));
  const documents = new Map<string, unknown>([["", nestAt("machine.network.interfaces", interfaces)]]);
  for (const patch of patches) {
    const id = identifyDocument(patch);
    const before = documents.get(id);
    documents.set(id, isJsonPatch(patch) ? patch.reduce(applyOperation, before) : merge(before, patch));
  }
  const v1alpha1 = documents.get("");
  documents.delete("");
  return {
    v1alpha1: isMapping(v1alpha1) ? v1alpha1 : {},
    documents: [...documents.values()].filter(isMapping),
  };
}

export function listDocuments(
  { documents }: NodeConfig,
  ...kinds: readonly string[]
): readonly MachinePatch[] {
  return documents.filter(({ kind }) => kinds.includes(String(kind)));
}

/** The entries of machine.network.interfaces with their VLANs. */
export function listInterfaces({ v1alpha1 }: NodeConfig): readonly unknown[] {
  return getList(v1alpha1, "machine.network.interfaces").flatMap((link) => [link, ...getList(link, "vlans")]);
}

/** The command line flags that a section adds, by name. Kubernetes reads an underscore as a dash; etcd does not. */
export function readFlags({ v1alpha1 }: NodeConfig, section: string): ReadonlyMap<string, string> {
  const flags = Object.entries(getMapping(v1alpha1, `${section}.extraArgs`));
  const normalize = (name: string) => (section === "cluster.etcd" ? name : name.replaceAll("_", "-"));
  return new Map(flags.map(([name, value]) => [normalize(name), [value].flat().join(",")]));
}

function merge(before: unknown, patch: unknown, key = ""): unknown {
  if (isDeletion(patch)) return undefined;
  if (Array.isArray(patch)) {
    const earlier: readonly unknown[] = Array.isArray(before) && !REPLACED_LISTS.has(key) ? before : [];
    const deletions = patch.filter(isMapping).filter(isDeletion);
    return [...earlier, ...patch].filter((item) => !deletions.some((one) => isSelected(item, one)));
  }
  if (!isMapping(patch)) return patch ?? before;
  const merged = new Map(Object.entries(isMapping(before) ? before : {}));
  for (const [name, value] of Object.entries(patch)) merged.set(name, merge(merged.get(name), value, name));
  return Object.fromEntries([...merged].filter(([, value]) => value !== undefined));
}

function isSelected(item: unknown, deletion: MachinePatch): boolean {
  return Object.entries(deletion).every(([key, value]) => key === "$patch" || getAt(item, key) === value);
}

function applyOperation(tree: unknown, operation: JsonOperation): unknown {
  if (operation.op === "test") return tree;
  const keys = splitPointer(operation.path);
  if (!("from" in operation))
    return write(tree, keys, "value" in operation ? operation.value : undefined, operation.op === "add");
  const from = splitPointer(operation.from);
  const value = valueAt(tree, from);
  return write(operation.op === "move" ? write(tree, from, undefined, false) : tree, keys, value, true);
}

function splitPointer(pointer: string): readonly string[] {
  return pointer
    .split("/")
    .slice(1)
    .map((key) => key.replaceAll("~1", "/").replaceAll("~0", "~"));
}

/** Creates the parents that only the generated configuration has. An undefined value removes the key. */
function write(tree: unknown, [key, ...below]: readonly string[], value: unknown, inserts: boolean): unknown {
  if (key === undefined) return value;
  if (isMapping(tree) || !/^(?:-|\d+)$/.test(key)) {
    const { [key]: child, ...others } = isMapping(tree) ? tree : {};
    const written = write(child, below, value, inserts);
    return written === undefined ? others : { ...others, [key]: written };
  }
  const list: readonly unknown[] = Array.isArray(tree) ? tree : [];
  const index = key === "-" ? list.length : Number(key);
  const written = write(list[index], below, value, inserts);
  return list.toSpliced(
    index,
    inserts && below.length === 0 ? 0 : 1,
    ...(written === undefined ? [] : [written]),
  );
}
