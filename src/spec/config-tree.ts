import type { MachinePatch } from "./castle.ts";

// Reads and builds parts of machine configurations that Talos has not checked yet. A path is keys joined by dots.

export function isMapping(value: unknown): value is MachinePatch {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

export function getAt(tree: unknown, path: string): unknown {
  return path.split(".").reduce((value, key) => (isMapping(value) ? value[key] : undefined), tree);
}

/** Empty if there is no list. */
export function getList(tree: unknown, path: string): readonly unknown[] {
  const value = getAt(tree, path);
  return Array.isArray(value) ? value : [];
}

/** Empty if there is no mapping. */
export function getMapping(tree: unknown, path: string): MachinePatch {
  const value = getAt(tree, path);
  return isMapping(value) ? value : {};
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
