import { isVariable } from "../objects/variables.ts";
import { asMapping } from "../../../spec/config-tree.ts";

export interface FieldValue {
  /** For example ports[0].name. */
  readonly path: string;
  readonly value: unknown;
}

/** Whether a value is filled in later: a variable, or SOPS ciphertext. */
export function isUnresolved(value: unknown): boolean {
  return typeof value === "string" && isVariable(value);
}

/**
 * The values at paths such as `ports.*.name`, separated by spaces. `*` is each item of a list or map. A missing or null
 * field is undefined, and an unresolved one stands for everything below it.
 */
export function selectFields(root: unknown, paths: string): readonly FieldValue[] {
  return paths.split(" ").flatMap((path) => {
    let found: readonly FieldValue[] = [{ path: "", value: root }];
    for (const key of path.split(".")) found = found.flatMap((parent) => selectChildren(parent, key));
    return found;
  });
}

function selectChildren({ path, value }: FieldValue, key: string): readonly FieldValue[] {
  if (isUnresolved(value)) return [{ path, value }];
  if (key === "*" && Array.isArray(value))
    return value.map((item: unknown, index) => ({ path: `${path}[${index}]`, value: item }));
  const fields = asMapping(value);
  const names = key === "*" ? Object.keys(fields) : [key];
  return names.map((name) => ({ path: joinPath(path, name), value: fields[name] ?? undefined }));
}

export function readField(root: unknown, path: string): unknown {
  return selectFields(root, path)[0]?.value;
}

/** Empty if the field is not a map. */
export function readMap(root: unknown, path: string): Readonly<Record<string, unknown>> {
  return asMapping(readField(root, path));
}

export function joinPath(path: string, name: string): string {
  return appendPath(path, /^[\w-]+$/.test(name) ? name : `"${name}"`);
}

export function appendPath(path: string, rest: string): string {
  return path === "" || rest === "" ? `${path}${rest}` : `${path}.${rest}`;
}
