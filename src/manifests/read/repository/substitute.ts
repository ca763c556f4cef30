import { parse } from "yaml";
import { readDocuments } from "../objects/yaml-documents.ts";
import { type BuiltObject, type Fields, metadataOf } from "./objects.ts";
import { isMapping } from "../../../spec/config-tree.ts";

export type Variables = ReadonlyMap<string, string>;

/** Flux's `postBuild`. */
export function substitute(objects: readonly BuiltObject[], known: Variables): void {
  for (const object of objects) {
    const { labels, annotations } = metadataOf(object);
    const off = [labels, annotations].some(
      (one) => isMapping(one) && one["kustomize.toolkit.fluxcd.io/substitute"] === "disabled",
    );
    if (off) continue;
    object.template = object.body;
    object.body = substituteFields(object.body, known);
  }
}

const VARIABLE =
  /\$\$(?=\{)|\$\{([A-Za-z_]\w*)(?:(:?[-=]|\^\^?|,,?|##?|%%?|\/\/?|:)((?:[^{}]|\{[^{}]*\})*))?\}/g;
const DEFAULT = /[-=]/;

/** The variables in a text, each with its default. */
export function listVariables(text: string): readonly { name: string; fallback: string | undefined }[] {
  return [...text.matchAll(VARIABLE)].flatMap(([, name, operator = "", argument = ""]) =>
    name === undefined
      ? []
      : [{ name, fallback: DEFAULT.test(operator) ? argument : undefined }, ...listVariables(argument)],
  );
}

/** Flux substitutes in the YAML text, so a value of only digits becomes a number. Unknown variables stay. */
function substituteValue(value: unknown, known: Variables): unknown {
  if (Array.isArray(value)) return value.map((item) => substituteValue(item, known));
  if (isMapping(value)) return substituteFields(value, known);
  if (typeof value !== "string" || !value.includes("${")) return value;
  const text = replaceVariables(value, known);
  if (text === value || value.includes("\n") || text.includes("${")) return text;
  if (value.startsWith("${") && /^[[{]/.test(text)) return readDocuments(text).documents[0]?.body ?? text;
  if (!/^[\w.+-]*$/.test(text)) return text;
  const typed: unknown = parse(text);
  return typed ?? "";
}

function substituteFields(fields: Fields, known: Variables): Fields {
  return Object.fromEntries(
    Object.entries(fields).map(([key, value]) => [
      replaceVariables(key, known),
      substituteValue(value, known),
    ]),
  );
}

export function replaceVariables(text: string, values: Variables): string {
  return text.replaceAll(VARIABLE, (whole, name: string, operator: string = "", argument: string = "") => {
    if (whole === "$$") return "$";
    const value = values.get(name);
    if (DEFAULT.test(operator)) return value || replaceVariables(argument, values);
    if (value === undefined || operator === "") return value ?? whole;
    return (value.includes("${") ? undefined : applyOperator(value, operator, argument)) ?? whole;
  });
}

/** Bash's string functions. Undefined for a pattern with wildcards. */
function applyOperator(value: string, operator: string, argument: string): string | undefined {
  if (/[*?[\\$]/.test(argument)) return undefined;
  const end = operator.length === 2 ? value.length : 1;
  const [from = "", to = ""] = argument.split("/");
  const [start, length] = argument.split(":").map(Number);
  switch (operator.charAt(0)) {
    case "^":
      return value.slice(0, end).toUpperCase() + value.slice(end);
    case ",":
      return value.slice(0, end).toLowerCase() + value.slice(end);
    case "#":
      return value.startsWith(argument) ? value.slice(argument.length) : value;
    case "%":
      return value.endsWith(argument) ? value.slice(0, value.length - argument.length) : value;
    case "/":
      if (/^[#%]/.test(from)) return undefined;
      return operator === "/" ? value.replace(from, () => to) : value.split(from).join(to);
    default:
      return /^\d+(?::\d+)?$/.test(argument) ? value.slice(start).slice(0, length) : undefined;
  }
}
