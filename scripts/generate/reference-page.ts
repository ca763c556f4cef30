import { z } from "zod";
import { specSchema } from "../../src/spec/schema.ts";

type Schema = z.core.JSONSchema.JSONSchema;

interface SpecKey {
  /** For example sites[].host */
  readonly path: string;
  readonly schema: Schema;
  readonly isRequired: boolean;
}

export const REFERENCE_PAGE = "docs/reference/castle-yaml.md";

const INTRODUCTION = `# castle.yaml

<!-- Generated from src/spec/schema*.ts by npm run schemas. -->

Create this file with \`castle init\` and check it with \`castle validate\`. Editors can use its [JSON Schema](../schemas/castle.schema.json).

- You must set a *required* key whenever its parent is a mapping.
- Lab defaults do not apply on Proxmox.
- \`nodes.*\` means \`nodes.controlPlanes\`, \`nodes.workers\`, \`nodes.pools.NAME\`, and \`nodes.overrides.NAME\`.
`;

/** The reference of castle.yaml, with a section for each top-level key. */
export function renderReferencePage(): string {
  const sections = mergeNodeKeys(listKeys(z.toJSONSchema(specSchema, { io: "input" }), "")).map((key) => {
    const description = (key.schema.description ?? "").replaceAll("|", String.raw`\|`);
    const type = `${formatType(key.schema)}${key.isRequired ? ", *required*" : ""}`;
    if (description === "") throw new Error(`${key.path} has no description in the schema`);
    const row = `| \`${key.path}\` | ${type} | ${description} |\n`;
    return key.path.includes(".")
      ? row
      : `\n## ${key.path}\n\n| Key | Type | Description |\n|---|---|---|\n${row}`;
  });
  return INTRODUCTION + sections.join("");
}

const NODE_SECTIONS = ["controlPlanes", "workers", "pools.NAME", "overrides.NAME"];
const NODE_PREFIX = new RegExp(`^nodes.(?:${NODE_SECTIONS.join("|")}).`);

/** Lists a key once if all sections of nodes describe it alike. */
function mergeNodeKeys(keys: readonly SpecKey[]): readonly SpecKey[] {
  const generic = keys.map((key) => ({ ...key, path: key.path.replace(NODE_PREFIX, "nodes.*.") }));
  return generic.flatMap((key, index) => {
    const alike = generic.filter(
      ({ path, schema }) => path === key.path && schema.description === key.schema.description,
    );
    if (alike.length < NODE_SECTIONS.length) return keys[index] ?? [];
    return alike.at(-1) === key ? key : [];
  });
}

/** All keys below a schema, each before its own keys. */
function listKeys(parent: Schema, prefix: string): readonly SpecKey[] {
  const { anyOf = [], properties = {}, required = [], items, additionalProperties } = parent;
  const hasAlternatives = anyOf.filter(({ type }) => type === "object").length > 1;
  return [
    ...anyOf.flatMap((one) => listKeys(hasAlternatives ? { ...one, required: [] } : one, prefix)),
    ...(isSchema(items) ? listKeys(items, `${prefix}[]`) : []),
    ...(isSchema(additionalProperties) ? listKeys(additionalProperties, `${prefix}.NAME`) : []),
    ...Object.entries(properties).flatMap(([name, schema]) => {
      if (!isSchema(schema)) return [];
      const path = prefix === "" ? name : `${prefix}.${name}`;
      return [{ path, schema, isRequired: required.includes(name) }].concat(listKeys(schema, path));
    }),
  ];
}

function formatType(schema: Schema): string {
  const { anyOf, type, items, minimum, maximum } = schema;
  const values = schema.const === undefined ? schema.enum : [schema.const];
  if (values !== undefined) return values.map((value) => `\`${value}\``).join(", ");
  if (anyOf !== undefined) return [...new Set(anyOf.map(formatType))].join(" or ");
  if (isSchema(items)) {
    const kinds = (items.anyOf ?? [items]).map((one) =>
      one.type === "array" ? "lists" : `${formatType(one)}s`,
    );
    return `list of ${[...new Set(kinds)].join(" or ")}`;
  }
  if (type === "integer") return `${minimum} to ${maximum}`;
  return type === "object" ? "mapping" : String(type);
}

function isSchema(value: Schema["items"]): value is Schema {
  return typeof value === "object" && !Array.isArray(value);
}
