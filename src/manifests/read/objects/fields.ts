import { isMapping } from "../../../spec/config-tree.ts";

/**
 * The values at a dotted path. Lists are flattened at every step, and missing or null fields yield nothing, so an object
 * of the wrong shape is left to the schema check.
 */
export function selectValues(value: unknown, path: string): readonly unknown[] {
  return path
    .split(".")
    .reduce<readonly unknown[]>(
      (values, key) => values.flatMap((one) => (isMapping(one) ? (one[key] ?? []) : [])),
      [value].flat(),
    );
}

export function selectStrings(value: unknown, path: string): readonly string[] {
  return selectValues(value, path).filter((one): one is string => typeof one === "string" && one !== "");
}

export function selectString(value: unknown, path: string): string | undefined {
  return selectStrings(value, path)[0];
}

export function selectMap(value: unknown, path: string): Readonly<Record<string, unknown>> {
  return selectValues(value, path).find(isMapping) ?? {};
}

export function isTrue(value: unknown, path: string): boolean {
  return selectValues(value, path).includes(true);
}

export interface StringField {
  readonly path: string;
  readonly text: string;
}

/** Every string in a value, except in maps for which `skip` returns true. Paths omit list indexes. */
export function listStrings(
  value: unknown,
  skip?: (map: unknown) => boolean,
  path = "",
): readonly StringField[] {
  if (typeof value === "string") return [{ path, text: value }];
  if (Array.isArray(value)) return value.flatMap((item) => listStrings(item, skip, path));
  if (!isMapping(value) || skip?.(value) === true) return [];
  return Object.entries(value).flatMap(([key, one]) =>
    listStrings(one, skip, path === "" ? key : `${path}.${key}`),
  );
}
