import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { z } from "zod";
import { downloadModule } from "./go-module.ts";

// Generates src/manifests/read/schema/kubernetes.json, the fields of the built-in kinds. Run it for a new release:
//   npx tsx scripts/kubernetes-schema.ts 1.37.3
// Types come from the OpenAPI document. Enum values, which it lacks, come from the Go source.

const Schema = z.looseObject({
  type: z.string().optional(),
  format: z.string().optional(),
  $ref: z.string().optional(),
  items: z.unknown().optional(),
  additionalProperties: z.unknown().optional(),
});
const Definition = z.looseObject({
  properties: z.record(z.string(), Schema).default({}),
  required: z.array(z.string()).default([]),
  "x-kubernetes-group-version-kind": z
    .array(z.object({ group: z.string(), version: z.string(), kind: z.string() }))
    .default([]),
});
const OpenApi = z.object({ definitions: z.record(z.string(), Definition) });

/** Types that are no objects in YAML, as src/manifests/read/schema/schema.ts calls them. */
const SCALARS = new Map([
  ["io.k8s.apimachinery.pkg.api.resource.Quantity", "quantity"],
  ["io.k8s.apimachinery.pkg.util.intstr.IntOrString", "int-or-string"],
  ["io.k8s.apimachinery.pkg.apis.meta.v1.Time", "string"],
  ["io.k8s.apimachinery.pkg.apis.meta.v1.MicroTime", "string"],
]);
/** Written by controllers, never in a manifest. */
const SKIPPED_KINDS = /(?:List|Status|Event|Review|Binding|Eviction|Scale|Options|Request)$/;

const version = process.argv[2] ?? "1.37.3";
const { definitions } = OpenApi.parse(
  JSON.parse(
    readFileSync(
      join(downloadModule(`k8s.io/kubernetes@v${version}`), "api/openapi-spec/swagger.json"),
      "utf8",
    ),
  ),
);
const words = fieldWords(downloadModule(`k8s.io/api@${version.replace(/^1\./, "v0.")}`));

const kinds: Record<string, string> = {};
const types: Record<string, Record<string, string>> = {};
for (const [name, definition] of byName(definitions)) {
  const [kind, ...others] = definition["x-kubernetes-group-version-kind"];
  if (kind === undefined || others.length > 0 || definition.properties["metadata"] === undefined) continue;
  if (SKIPPED_KINDS.test(kind.kind) && !/^(Cluster)?RoleBinding$/.test(kind.kind)) continue;
  const apiVersion = kind.group === "" ? kind.version : `${kind.group}/${kind.version}`;
  kinds[`${apiVersion} ${kind.kind}`] = shortName(name);
  addType(name);
}
const sorted = Object.fromEntries(byName(types));
const lines = Object.entries(sorted).map(
  ([name, fields]) => `${JSON.stringify(name)}:${JSON.stringify(fields)}`,
);
const target = fileURLToPath(new URL("../src/manifests/read/schema/kubernetes.json", import.meta.url));
writeFileSync(
  target,
  `{"version":"v${version}",\n"kinds":${JSON.stringify(kinds)},\n"types":{\n${lines.join(",\n")}\n}}\n`,
);

function byName<Value>(entries: Readonly<Record<string, Value>>): readonly [string, Value][] {
  return Object.entries(entries).sort(([one], [other]) => (one < other ? -1 : 1));
}

function addType(name: string): void {
  const short = shortName(name);
  const definition = definitions[name];
  if (types[short] !== undefined || definition === undefined) return;
  const fields: Record<string, string> = {};
  types[short] = fields;
  for (const [field, schema] of byName(definition.properties)) {
    const mark = definition.required.includes(field) ? "!" : "";
    const allowed = words.get(`${short}.${field}`);
    // A manifest may bring a status along, which is not read.
    fields[`${field}${mark}`] = field === "status" ? "any" : wordsOf(typeOf(schema), allowed);
  }
}

function wordsOf(type: string, allowed: readonly string[] | undefined): string {
  return allowed === undefined ? type : type.replace(/string$/, `=${allowed.join("|")}`);
}

/** `[` a list of, `{` a map of; see src/manifests/read/schema/schema.ts. */
function typeOf(value: unknown): string {
  const { type, format, $ref, items, additionalProperties } = Schema.parse(value);
  const name = $ref?.split("/").at(-1);
  if (name !== undefined) {
    const scalar = SCALARS.get(name);
    if (scalar !== undefined) return scalar;
    if (Object.keys(definitions[name]?.properties ?? {}).length === 0) return "any";
    addType(name);
    return shortName(name);
  }
  if (type === "array") return `[${typeOf(items)}`;
  if (type === "object")
    return additionalProperties === undefined ? "any" : `{${typeOf(additionalProperties)}`;
  return format === "byte" ? "bytes" : (type ?? "any");
}

function shortName(name: string): string {
  return name.split(".").slice(-3).join(".");
}

/** The words of each field whose Go type is an enum, by TYPE.FIELD. */
function fieldWords(folder: string): ReadonlyMap<string, readonly string[]> {
  const enums = new Map<string, string[]>();
  const fields = new Map<string, readonly string[]>();
  const sources = readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith("/types.go"))
    .map((file) => ({
      group: relative(".", file).split("/").slice(0, -1).join("."),
      text: readFileSync(join(folder, file), "utf8"),
    }));
  for (const { group, text } of sources) {
    for (const [, name = ""] of text.matchAll(/\/\/ \+enum\n(?:\/\/.*\n)*type (\w+) string/g)) {
      const constants = text.matchAll(new RegExp(`^\\s+\\w+\\s+${name}\\s*=\\s*"([^"]*)"`, "gm"));
      const found = [...constants].map(([, word = ""]) => word);
      if (found.length > 0) enums.set(`${group}.${name}`, found);
    }
  }
  for (const { group, text } of sources) {
    for (const [, struct = "", body = ""] of text.matchAll(/^type (\w+) struct \{\n([\s\S]*?)^\}/gm)) {
      for (const [, type = "", field = ""] of body.matchAll(
        /^\s+\w+\s+(?:\[\])?\*?([\w.]+)\s+`json:"(\w+)/gm,
      )) {
        const allowed = enums.get(type.includes(".") ? `core.${type}` : `${group}.${type}`);
        if (allowed !== undefined) fields.set(`${group}.${struct}.${field}`, allowed);
      }
    }
  }
  return fields;
}
