import { mapValues } from "es-toolkit";
import type { MachinePatch } from "./castle.ts";
import type { Path } from "./problem.ts";

// Reads and builds YAML or JSON that no schema has checked, such as a Talos patch or a manifest in Git.
// A path in a string is keys joined by dots, such as "machine.network.hostname".

export function isMapping(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Empty for any other value. */
export function asMapping(value: unknown): Record<string, unknown> {
  return isMapping(value) ? value : {};
}

/** Empty for any other value. */
export function asList(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

/** A string, number, or boolean as text. Empty for any other value. */
export function asText(value: unknown): string {
  return typeof value === "string" || typeof value === "number" || typeof value === "boolean"
    ? `${value}`
    : "";
}

/** Every scalar in a value, with its path. */
export function listLeaves(value: unknown, path: Path = []): readonly { path: Path; value: unknown }[] {
  if (Array.isArray(value)) return value.flatMap((item, index) => listLeaves(item, [...path, index]));
  if (!isMapping(value)) return [{ path, value }];
  return Object.entries(value).flatMap(([key, inner]) => listLeaves(inner, [...path, key]));
}

export function getAt(tree: unknown, path: string): unknown {
  return path.split(".").reduce((value, key) => (isMapping(value) ? value[key] : undefined), tree);
}

/** Empty if there is no list. */
export function getList(tree: unknown, path: string): readonly unknown[] {
  return asList(getAt(tree, path));
}

/** Empty if there is no mapping. */
export function getMapping(tree: unknown, path: string): MachinePatch {
  return asMapping(getAt(tree, path));
}

/** Whether a patch says `$patch: delete` here. */
export function isDeletion(value: unknown): boolean {
  return getAt(value, "$patch") === "delete";
}

export function setAt(tree: MachinePatch, path: string, value: unknown): MachinePatch {
  const [key = "", ...rest] = path.split(".");
  return { ...tree, [key]: rest.length === 0 ? value : setAt(getMapping(tree, key), rest.join("."), value) };
}

/** A tree with only this value. */
export function nestAt(path: string, value: unknown): MachinePatch {
  return setAt({}, path, value);
}

export function omitFields<Value>(
  fields: Readonly<Record<string, Value>>,
  ...names: readonly string[]
): Record<string, Value> {
  return Object.fromEntries(Object.entries(fields).filter(([key]) => !names.includes(key)));
}

export type Defined<T> = { [K in keyof T as undefined extends T[K] ? never : K]: T[K] } & {
  [K in keyof T]?: Exclude<T[K], undefined>;
};

/** For types whose optional fields are absent instead of undefined. */
export function omitUndefined<const T extends object>(fields: T): Defined<T> {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- Object.fromEntries widens the keys
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Defined<T>;
}

/** Also removes the mappings that become empty. */
export function omitAt(tree: MachinePatch, path: string): MachinePatch {
  if (getAt(tree, path) === undefined) return tree;
  const [key = "", ...rest] = path.split(".");
  const { [key]: child, ...others } = tree;
  const kept = rest.length > 0 && isMapping(child) ? omitAt(child, rest.join(".")) : {};
  return Object.keys(kept).length === 0 ? others : { ...tree, [key]: kept };
}

/** Mappings are merged, lists are joined, and otherwise the later value wins. */
export function mergeTrees(earlier: MachinePatch, later: MachinePatch): MachinePatch {
  const merged = Object.entries(later).map(([key, value]): [string, unknown] => {
    const before = earlier[key];
    if (isMapping(before) && isMapping(value)) return [key, mergeTrees(before, value)];
    return [key, Array.isArray(before) && Array.isArray(value) ? [before, value].flat() : value];
  });
  return { ...earlier, ...Object.fromEntries(merged) };
}

/** Also reads the items of lists. */
export function valueAt(value: unknown, path: readonly PropertyKey[]): unknown {
  return path.reduce<unknown>((inner, step) => {
    if (typeof inner !== "object" || inner === null || !Object.hasOwn(inner, step)) return undefined;
    return Reflect.get(inner, step);
  }, value);
}

/** Merges as Helm does: maps key by key, and everything else as a whole. The result shares maps with both. */
export function mergeValues(
  base: Record<string, unknown>,
  over: Record<string, unknown>,
): Record<string, unknown> {
  const merged = mapValues(over, (value, key) => {
    const old = Object.hasOwn(base, key) ? base[key] : undefined;
    return isMapping(old) && isMapping(value) ? mergeValues(old, value) : value;
  });
  return { ...base, ...merged };
}
