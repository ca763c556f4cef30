import { z } from "zod";
import { sha256 } from "../../../support/sha256.ts";
import { Constraints, type SchemaTables } from "./schema.ts";

/** The `spec` of a CustomResourceDefinition. */
export const DefinitionSpec = z.object({
  group: z.string(),
  names: z.object({ kind: z.string() }),
  versions: z.array(
    z.object({
      name: z.string(),
      served: z.boolean().optional(),
      schema: z.object({ openAPIV3Schema: z.looseObject({}) }),
    }),
  ),
});
export type DefinitionSpec = z.infer<typeof DefinitionSpec>;

const OpenApiSchema = Constraints.extend({
  type: z.string().default("any"),
  format: z.string().optional(),
  properties: z.record(z.string(), z.looseObject({})).default({}),
  required: z.array(z.string()).default([]),
  items: z.unknown().optional(),
  additionalProperties: z.unknown().optional(),
  "x-kubernetes-preserve-unknown-fields": z.boolean().default(false),
  "x-kubernetes-embedded-resource": z.boolean().default(false),
  "x-kubernetes-int-or-string": z.boolean().default(false),
});
type OpenApiSchema = z.infer<typeof OpenApiSchema>;

/** Every resource may have these, whatever its CRD lists. */
const RESOURCE_FIELDS = {
  apiVersion: "string",
  kind: "string",
  metadata: "meta.v1.ObjectMeta",
  status: "any",
};
/** Deeper values are not checked. A YAML alias can make a schema contain itself. */
const MAX_DEPTH = 40;

/** Converts the served versions of CRDs to the format of schema.ts. CEL rules, `oneOf` and `anyOf` are left out. */
export function compileDefinitions(specs: readonly DefinitionSpec[]): SchemaTables {
  const tables: SchemaTables = { kinds: {}, types: {}, constrained: {} };
  for (const { group, names, versions } of specs) {
    for (const { name, served, schema } of versions) {
      if (served !== true) continue;
      tables.kinds[`${group}/${name} ${names.kind}`] = compileType(tables, schema.openAPIV3Schema, 0);
    }
  }
  return tables;
}

function compileType(tables: SchemaTables, source: unknown, depth: number): string {
  const schema = OpenApiSchema.safeParse(source).data;
  if (schema === undefined || depth > MAX_DEPTH) return "any";
  const type = compileShape(tables, schema, depth);
  const constraints = Constraints.parse(schema);
  return Object.keys(constraints).length === 0 ? type : intern(tables.constrained, { type, ...constraints });
}

function compileShape(tables: SchemaTables, schema: OpenApiSchema, depth: number): string {
  const { type, properties, additionalProperties } = schema;
  const compile = (inner: unknown) => compileType(tables, inner, depth + 1);
  const isOpen = schema["x-kubernetes-preserve-unknown-fields"];
  if (schema["x-kubernetes-int-or-string"]) return "int-or-string";
  // `maxItems: 0` marks a removed field, whose items had another type in older releases.
  if (type === "array") return isOpen || schema.maxItems === 0 ? "[any" : `[${compile(schema.items)}`;
  if (type === "string") return schema.format === "byte" ? "bytes" : type;
  if (type !== "object") return /^(?:integer|number|boolean)$/.test(type) ? type : "any";
  const implicit = depth === 0 || schema["x-kubernetes-embedded-resource"] ? RESOURCE_FIELDS : {};
  const fields = Object.entries(properties)
    .filter(([name]) => !Object.hasOwn(implicit, name))
    .map(([name, inner]) => {
      // Defaults are applied before validation.
      const isRequired =
        schema.required.includes(name) && !("default" in inner) && inner["nullable"] !== true;
      return [isRequired ? `${name}!` : name, compile(inner)] as const;
    });
  // Server-side apply treats an object without properties as a map of anything.
  const isMap = isOpen || Boolean(additionalProperties) || fields.length === 0;
  const rest = isMap ? { "*": compile(additionalProperties) } : {};
  return intern(tables.types, { ...implicit, ...Object.fromEntries(fields), ...rest });
}

/** Names an entry after its content, so that equal types are stored once. */
function intern<Entry>(table: Record<string, Entry>, entry: Entry): string {
  const name = `#${sha256(JSON.stringify(entry)).slice(0, 10)}`;
  table[name] = entry;
  return name;
}
