import type { z } from "zod";
import { type Keys, REGISTRY } from "../../../clients/etcd/history.ts";
import { omitAt, setAt } from "../../../spec/config-tree.ts";

/** A custom resource in a snapshot. */
export type Stored<T> = T & { readonly key: string };

/** New values by their dotted paths, for the object with this key. */
export type ObjectEdit = readonly [key: string, fields: Readonly<Record<string, unknown>>];

/** @param folder GROUP/PLURAL @returns undefined if one of them is encrypted, or has another shape */
export function readStored<T extends object>(
  keys: Keys,
  folder: string,
  shape: z.ZodType<T>,
): readonly Stored<T>[] | undefined {
  const objects: Stored<T>[] = [];
  for (const [key, { value }] of keys) {
    if (!key.startsWith(`${REGISTRY}${folder}/`)) continue;
    const isJson = value.toString("latin1", 0, 1) === "{";
    const object = isJson ? shape.safeParse(JSON.parse(value.toString())).data : undefined;
    if (object === undefined) return undefined;
    objects.push({ ...object, key });
  }
  return objects;
}

/**
 * Returns the edited values by their keys. Each keeps its length, so that no record of the database moves. An object
 * that grows loses its `managedFields`, and if that is not enough, its conditions, which its controller writes again.
 * @returns undefined if an object still does not fit
 */
export function encodeEdits(
  keys: Keys,
  edits: readonly ObjectEdit[],
): ReadonlyMap<string, Buffer> | undefined {
  const values = new Map<string, Buffer>();
  for (const [key, fields] of edits) {
    const value = values.get(key) ?? keys.get(key)?.value ?? Buffer.from("{}");
    let object = JSON.parse(value.toString());
    for (const [path, field] of Object.entries(fields)) object = setAt(object, path, field);
    const shorter = omitAt(object, "metadata.managedFields");
    const encoded = [object, shorter, omitAt(shorter, "status.conditions")]
      .map((one) => Buffer.from(JSON.stringify(one)))
      .find(({ length }) => length <= value.length);
    if (encoded === undefined) return undefined;
    values.set(key, Buffer.concat([encoded, Buffer.alloc(value.length - encoded.length, " ")]));
  }
  return values;
}
