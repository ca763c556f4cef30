import { joinPath } from "./fields.ts";
import type { Schema } from "./schema.ts";
import { isTypo } from "../../../spec/nearest.ts";

/** An object within a manifest. */
export interface Scope {
  readonly path: string;
  readonly type: string;
}

const MAX_SUGGESTIONS = 3;

/**
 * Explains an unknown field as misspelled or misplaced.
 * @param scopes the objects that contain the field, innermost first
 * @param fits whether the field's value has this type
 */
export function suggestField(
  schema: Schema,
  name: string,
  scopes: readonly Scope[],
  fits: (type: string) => boolean,
): string | undefined {
  const similar = [...(schema.types.get(scopes[0]?.type ?? "")?.keys() ?? [])].find((one) =>
    isTypo(name, one),
  );
  if (similar !== undefined) return `did you mean ${similar}?`;
  const descend = (parents: readonly Scope[]) => parents.flatMap((parent) => listChildren(schema, parent));
  const accepts = ({ type }: Scope) => {
    const field = schema.types.get(type)?.get(name);
    return field !== undefined && fits(field.type);
  };
  const rings = [scopes, descend(scopes), descend(descend(scopes.slice(0, 1)))];
  const nearby = rings.find((ring) => ring.some(accepts)) ?? [];
  const places = nearby.filter(accepts).map(({ path }) => (path === "" ? "at the top level" : `in ${path}`));
  return places.length === 0 ? undefined : `it belongs ${places.slice(0, MAX_SUGGESTIONS).join(" or ")}`;
}

function listChildren(schema: Schema, { path, type }: Scope): readonly Scope[] {
  return [...(schema.types.get(type) ?? [])].map(([name, field]) => {
    const inner = schema.constrained[field.type]?.type ?? field.type;
    return {
      path: `${joinPath(path, name)}${inner.startsWith("[") ? "[]" : ""}`,
      type: inner.replace(/^\[/, ""),
    };
  });
}
