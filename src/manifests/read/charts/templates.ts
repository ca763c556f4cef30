import type { ChartFiles } from "./inputs.ts";
import { isMapping, listLeaves } from "../../../spec/config-tree.ts";
import { posix } from "node:path";
import { mapValues } from "es-toolkit";
import { parseJson } from "../../../support/json.ts";
import { type Fields, fieldsAt } from "../repository/objects.ts";
import { setValue } from "./values.ts";

const TEMPLATE = /^(?:charts\/[^/]+\/)*templates\//;
export const CRD_FILE = /^(?:charts\/[^/]+\/)*crds\//;
const RANDOM =
  /\b(?:rand(?:Alpha|AlphaNum|Ascii|Bytes|Numeric)|uuidv4|shuffle|bcrypt|htpasswd|encryptAES|gen(?:CA|PrivateKey|(?:Self)?SignedCert)(?:WithKey)?)\b/;
/** Two runs can give the same day or the same small number, so these functions get a fixed result. */
const FIXED = { now: '(toDate "2006-01-02" "2000-01-01")', randInt: "min" };
/** What Helm reports when a template reaches a trapped `lookup`. */
export const TRAPPED_LOOKUP = "wrong number of args for fail";
/** Valid as a name, as a label, and as base64. */
const RANDOM_PLACEHOLDER = "xxxx";

export interface Variant {
  /** Many library charts contain `lookup`. A failing function in its place shows whether it is called. */
  readonly trapsLookup: boolean;
  readonly skipsSchema: boolean;
}

/** The copy of a chart that Helm gets. */
export function prepareChart(files: ChartFiles, { trapsLookup, skipsSchema }: Variant): ChartFiles {
  const prepared = new Map(files);
  const replacements = new Map(Object.entries({ ...FIXED, ...(trapsLookup ? { lookup: "fail" } : {}) }));
  for (const [path, content] of files) {
    const edit = (change: (text: string) => string) =>
      prepared.set(path, Buffer.from(change(content.toString("latin1")), "latin1"));
    if (/^(?:charts\/[^/]+\/)*values\.schema\.json$/.test(path)) {
      const schema = skipsSchema ? undefined : bundleSchema(files, path);
      if (schema === undefined) prepared.delete(path);
      else prepared.set(path, schema);
    } else if (TEMPLATE.test(path)) edit((text) => replaceFunctions(text, replacements));
    // In Helm's output, this comment marks the start of a file.
    else if (CRD_FILE.test(path)) edit((text) => text.replaceAll(/^# Source: /gm, "# "));
  }
  return prepared;
}

/** Leaves text, strings, comments, fields, and variables as they are. */
function replaceFunctions(text: string, replacements: ReadonlyMap<string, string>): string {
  if (![...replacements.keys()].some((name) => text.includes(name))) return text;
  const token = /\}\}|\/\*[^]*?(?:\*\/|$)|"(?:\\.|[^"\\\n])*"?|`[^`]*`?|'\\?.'|[\w.$]+/g;
  let [result, copied] = ["", 0];
  for (let start = text.indexOf("{{"); start >= 0; start = text.indexOf("{{", token.lastIndex)) {
    token.lastIndex = start;
    for (let match = token.exec(text); match?.[0] !== "}}"; match = token.exec(text)) {
      if (match === null) return text;
      const [name = ""] = match[0].split(".", 1);
      if (!replacements.has(name)) continue;
      result += `${text.slice(copied, match.index)}${replacements.get(name)}`;
      copied = match.index + name.length;
    }
  }
  return result + text.slice(copied);
}

/** False if Helm's error is in a template of the top chart that calls neither `lookup` nor another template. */
export function mayDependOnLookup(files: ChartFiles, error: string): boolean {
  const path = /^execution error at \([^/]+\/(templates\/[^:]+):/.exec(error)?.[1];
  const text = files.get(path ?? "")?.toString("latin1");
  return text === undefined || /\b(?:lookup|include|tpl)\b|\btemplate +["`]/.test(text);
}

/** Whether a text, which can also reach a template through `tpl`, may give another result each time. */
export function isRandom(text: string): boolean {
  return text.includes("{{") && RANDOM.test(text);
}

/** The first result, with a placeholder for each word that differs in the second. */
export function maskRandom(one: unknown, other: unknown): unknown {
  if (one === other) return one;
  if (Array.isArray(one) && Array.isArray(other)) return one.map((item, at) => maskRandom(item, other[at]));
  if (isMapping(one) && isMapping(other))
    return mapValues(one, (value, key) => maskRandom(value, other[key]));
  if (typeof one === "number" && typeof other === "number") return 1;
  if (typeof one === "object" || other === undefined) return one;
  const [words = [], others = []] = [one, other].map((text) =>
    (typeof text === "string" ? text : "")
      .replaceAll(/-----BEGIN[^-]*-----[^-]*/g, RANDOM_PLACEHOLDER)
      .split(/([\s:@"',-])/),
  );
  if (words.length !== others.length) return RANDOM_PLACEHOLDER;
  return words.map((word, at) => (word === others[at] ? word : RANDOM_PLACEHOLDER)).join("");
}

/** Helm has these built in. */
const DRAFT = /^https?:\/\/json-schema\.org\/(?:draft-0[467]\/|draft\/(?:2019-09|2020-12)\/)?schema#?$/;

/**
 * Helm follows a schema's references to any file or URL, so it gets one that includes the chart's files that it refers to.
 * @returns undefined if the schema needs anything else
 */
function bundleSchema(files: ChartFiles, root: string): Buffer | undefined {
  const paths = [root];
  const schemas: Fields[] = [];
  for (const file of paths) {
    const schema = parseJson(String(files.get(file)));
    if (!isMapping(schema)) return undefined;
    schemas.push(schema);
    for (const { path, value } of listLeaves(schema)) {
      const key = String(path.at(-1));
      if (path.includes("__proto__") || (key === "$schema" && !DRAFT.test(String(value)))) return undefined;
      if (!/^\$(?:ref|dynamicRef|recursiveRef)$/.test(key)) continue;
      const [address = "", pointer = ""] = String(value).split("#");
      const target = address === "" ? file : posix.join(file, "..", address);
      if (!paths.includes(target)) paths.push(target);
      setValue(schema, path, `#${target === root ? "" : `/$defs/file-${paths.indexOf(target)}`}${pointer}`);
    }
  }
  const [main = {}, ...others] = schemas;
  for (const [index, schema] of others.entries())
    fieldsAt(main, "$defs")[`file-${index + 1}`] = { ...schema, $id: undefined, $schema: undefined };
  return Buffer.from(JSON.stringify(main));
}
