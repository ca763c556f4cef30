import { appendPath, isUnresolved, joinPath, readField, readMap, selectFields } from "./fields.ts";
import type { Format } from "./formats.ts";

export interface Violation {
  /** Relative to the checked value. */
  readonly path: string;
  readonly message: string;
  /** The cluster's version or settings may allow it. */
  readonly isUncertain?: boolean;
}

/** Checks a value whose fields have the right types. Unresolved values pass. Paths are those of `selectFields`. */
export type Rule = (value: unknown) => readonly Violation[];

/** By the name of a type in kubernetes.json. */
export type RuleTable = Readonly<Record<string, readonly Rule[]>>;

/** Go does not distinguish an empty string or list from a missing one. */
export function isSet(value: unknown): boolean {
  return Array.isArray(value) ? value.length > 0 : (value ?? "") !== "";
}

function reject(paths: string, isWrong: (value: unknown) => boolean, message: string): Rule {
  return (root) =>
    selectFields(root, paths)
      .filter(({ value }) => !isUnresolved(value) && isWrong(value))
      .map(({ path }) => ({ path, message }));
}

export function need(paths: string): Rule {
  return reject(paths, (value) => !isSet(value), "is required");
}

export function forbid(paths: string): Rule {
  return reject(paths, (value) => isSet(value) && value !== 0, "must not be set");
}

export function match(paths: string, { fits, expected }: Format): Rule {
  return reject(paths, (value) => isSet(value) && !fits(value), `must be ${expected}`);
}

export function matchKeys(paths: string, { fits, expected }: Format): Rule {
  return (root) =>
    paths.split(" ").flatMap((path) =>
      Object.keys(readMap(root, path))
        .filter((key) => !isUnresolved(key) && !fits(key))
        .map((key) => ({ path: joinPath(path, key), message: `the key must be ${expected}` })),
    );
}

export function needAny(paths: string): Rule {
  return (root) =>
    selectFields(root, paths).some(({ value }) => isSet(value))
      ? []
      : [{ path: "", message: `needs one of ${paths.replaceAll(" ", ", ")}` }];
}

/** @param except a field that does not count */
export function allowOne(paths: string, except?: string): Rule {
  return (root) => {
    const set = selectFields(root, paths)
      .filter(({ path, value }) => path !== except && isSet(value) && !isUnresolved(value))
      .map(({ path }) => path);
    return set.length > 1 ? [{ path: "", message: `${set.join(" and ")} cannot be used together` }] : [];
  };
}

export function needOne(paths: string): Rule {
  return (root) => [...needAny(paths)(root), ...allowOne(paths)(root)];
}

/** @param field must differ between the items. Port numbers may repeat with another protocol. */
export function needUnique(items: string, field: string): Rule {
  return (root) => {
    const seen = new Map<string, string>();
    return selectFields(root, items).flatMap((item) => {
      const value = readField(item.value, field);
      if (!isSet(value) || value === 0 || isUnresolved(value)) return [];
      const protocol = typeof value === "number" ? (readField(item.value, "protocol") ?? "TCP") : "";
      const key = JSON.stringify([value, protocol]);
      const first = seen.get(key);
      seen.set(key, first ?? item.path);
      return first === undefined
        ? []
        : [{ path: joinPath(item.path, field), message: `is already used by ${first}` }];
    });
  };
}

export function needOrder(lower: string, upper: string): Rule {
  return (root) =>
    Number(readField(root, lower)) > Number(readField(root, upper))
      ? [{ path: upper, message: `must not be less than ${lower}` }]
      : [];
}

/** Applies rules if a field has one of these values. "" is a missing field, and "*" any field that is set. */
export function when(path: string, values: readonly (string | number | boolean)[], ...rules: Rule[]): Rule {
  return (root) => {
    const value = readField(root, path);
    const found = values.find((one) => (isSet(value) ? one === value || one === "*" : one === ""));
    if (found === undefined || isUnresolved(value)) return [];
    const state = found === "" ? "not set" : String(found).replace("*", "set");
    return rules
      .flatMap((rule) => rule(root))
      .map((one) => ({
        ...one,
        message: `${one.message} ${one.message.includes(" when ") ? "and" : "when"} ${path} is ${state}`,
      }));
  };
}

export function within(paths: string, ...rules: Rule[]): Rule {
  return (root) =>
    selectFields(root, paths)
      .filter(({ value }) => isSet(value))
      .flatMap(({ path, value }) =>
        rules.flatMap((rule) => rule(value)).map((one) => ({ ...one, path: appendPath(path, one.path) })),
      );
}

export function warn(rule: Rule): Rule {
  return (root) => rule(root).map((one) => ({ ...one, isUncertain: true }));
}
