import type { FieldChange } from "../objects/manifest.ts";
import { asMapping, asText, isMapping } from "../../../spec/config-tree.ts";

/** Any map of a YAML document. */
export type Fields = Record<string, unknown>;

/** An object during or after a build. */
export interface BuiltObject {
  /** The build changes it in place. */
  body: Fields;
  template?: Fields;
  appliedBy?: BuiltObject;
  /** A step that was skipped, such as a plugin, may change it. */
  isUncertain?: boolean;
  /** Derived from Helm values, so no build contains it. */
  readonly isFromChart?: true;
  listChanges?: () => readonly FieldChange[];
  /** The absolute path of its source file. */
  readonly file: string;
  readonly line: number;
  /** Its earlier names, which patches may still use. */
  readonly formerly: { name: string; namespace: string | undefined }[];
}

/** The map at a key, created if it is missing. */
export function fieldsAt(parent: Fields, key: string): Fields {
  const found = parent[key];
  if (isMapping(found)) return found;
  const made: Fields = {};
  parent[key] = made;
  return made;
}

export function metadataOf({ body }: Pick<BuiltObject, "body">): Fields {
  return fieldsAt(body, "metadata");
}

export function nameOf(object: BuiltObject): string {
  return asText(asMapping(object.body["metadata"])["name"]);
}

export function namespaceOf(object: BuiltObject): string | undefined {
  const { namespace } = asMapping(object.body["metadata"]);
  return typeof namespace === "string" && namespace !== "" ? namespace : undefined;
}

export function keyOf(object: BuiltObject): string {
  const { apiVersion, kind } = object.body;
  return `${asText(apiVersion)} ${asText(kind)} ${namespaceOf(object) ?? "default"}/${nameOf(object)}`;
}

/** "" for the core group. */
export function groupOf({ body }: Pick<BuiltObject, "body">): string {
  const [group, version] = asText(body["apiVersion"]).split("/");
  return version === undefined ? "" : (group ?? "");
}

/** A copy that shares nothing with the original. */
export function copy(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(copy);
  return isMapping(value) ? copyFields(value) : value;
}

export function copyFields(fields: Fields): Fields {
  return Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, copy(value)]));
}
