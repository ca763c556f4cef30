import { isIPv6 } from "node:net";
import { z } from "zod";
import type { Draft, ProblemText } from "./draft.ts";
import { formatPath, isConfidential, type Path, withoutCredentials } from "./problem.ts";
import { nearest } from "./nearest.ts";
import { valueAt } from "./config-tree.ts";
import { specSchema } from "./schema.ts";

type Issue = z.core.$ZodIssue;

const TOKEN_HINT = "remove it, and export PROXMOX_VE_API_TOKEN='USER@REALM!NAME=SECRET'";

/** What Proxmox, Terraform, and Kubernetes call a key. */
const SYNONYMS: Readonly<Record<string, RegExp>> = {
  cores: /^(v?cpus?|cpu_?co(res|unt)|processors)$/i,
  memory: /^(ram|memory_?\w+)$/i,
  disk: /^(size|disk_?size)$/i,
  datastore: /^(storage|storage_?pool|datastore_?id)$/i,
  endpoint: /^(api_?)?url$/i,
  count: /^replicas$/i,
};

/** Turns zod's issues into problems: wrong values first, then unknown keys, then what is missing. */
export function reportIssues(issues: readonly Issue[], value: unknown, draft: Draft): void {
  const flat = issues.flatMap((issue) => findRealIssue(issue));
  const missing = flat.filter(
    (issue) => issue.code !== "unrecognized_keys" && valueAt(value, issue.path) === undefined,
  );
  const isMissing = new Set<Issue>(missing);
  for (const issue of flat) {
    if (issue.code === "unrecognized_keys" || isMissing.has(issue)) continue;
    const path = toPath(issue.path);
    if (!draft.isIntact(path)) continue;
    if (issue.code === "invalid_key") {
      const message = `${formatValue(path.at(-1))} in ${formatPath(path.slice(0, -1))} is not a valid name, expected ${issue.issues[0]?.message}`;
      draft.problem(path, { message, part: "key" });
    } else {
      draft.problem(path, describeWrongValue(path, valueAt(value, path), issue));
    }
  }
  for (const issue of flat) {
    if (issue.code === "unrecognized_keys") reportUnknown(issue, missing, { value, draft });
  }
  for (const issue of missing) {
    const path = toPath(issue.path);
    if (draft.isIntact(path)) {
      draft.problem(path, { message: `${formatPath(path)} is missing, expected ${issue.message}` });
    }
  }
}

/** A union's issue is replaced by those of the option that the author meant, if that is clear. */
function findRealIssue(issue: Issue): Issue[] {
  if (issue.code !== "invalid_union") return [issue];
  const meant = issue.errors.find(
    (option) => !option.some((inner) => inner.path.length === 0 && inner.code !== "unrecognized_keys"),
  );
  if (meant === undefined) return [issue];
  return meant.flatMap((inner) => findRealIssue({ ...inner, path: [...issue.path, ...inner.path] }));
}

function reportUnknown(
  issue: Issue & { readonly code: "unrecognized_keys" },
  missing: readonly Issue[],
  { value, draft }: { readonly value: unknown; readonly draft: Draft },
): void {
  const section = toPath(issue.path);
  const known = knownKeys(section);
  const absent = missing
    .map((other) => toPath(other.path))
    .filter(
      (path) => path.length === section.length + 1 && section.every((step, index) => path[index] === step),
    )
    .map((path) => String(path.at(-1)));
  const where = section.length === 0 ? "" : ` in ${formatPath(section)}`;
  const reportKey = (key: string, hint: string) =>
    draft.problem([...section, key], { message: `${key} is not a key${where}`, hint, part: "key" });
  const free = known.filter((candidate) => valueAt(value, [...section, candidate]) === undefined);
  const strangers: string[] = [];
  for (const key of issue.keys) {
    if (!draft.isIntact([...section, key])) continue;
    const meant = findMeantKey(key, known, free);
    if (section[0] === "hypervisor" && isConfidential([...section, key])) reportKey(key, TOKEN_HINT);
    else if (meant === undefined) strangers.push(key);
    else reportKey(key, `did you mean ${meant}?`);
    if (meant !== undefined && free.includes(meant)) draft.markBroken([...section, meant]);
  }
  const unfilled = absent.filter((key) => draft.isIntact([...section, key]));
  for (const key of strangers) {
    const homes = sectionsWith(key);
    for (const home of homes) draft.markBroken([...home, key]);
    const isOverride = section[1] === "overrides" && section.length === 3;
    const poolKey = isOverride ? findMeantKey(key, knownKeys(["nodes", "workers"])) : undefined;
    if (poolKey !== undefined) {
      reportKey(key, `set ${poolKey} in the node's pool`);
    } else if (strangers.length === 1 && unfilled.length === 1 && unfilled[0] !== undefined) {
      // One unknown key and one missing key: assume that they are the same, however it is spelled.
      reportKey(key, `did you mean ${unfilled[0]}?`);
      draft.markBroken([...section, unfilled[0]]);
    } else if (homes.length > 0 && homes.length <= 3) {
      const names = homes.map((home) => formatPath(home) || "the top level");
      reportKey(key, `${key} belongs to ${names.join(" or ")}`);
    } else {
      reportKey(key, `known keys: ${known.join(", ")}`);
    }
  }
}

function findMeantKey(key: string, known: readonly string[], free = known): string | undefined {
  return known.find((one) => SYNONYMS[one]?.test(key)) ?? nearest(key, free) ?? nearest(key, known);
}

function describeWrongValue(path: Path, value: unknown, issue: Issue): ProblemText {
  const name = path.length === 0 ? "the file" : formatPath(path);
  const expected = `expected ${issue.message}`;
  if (value === null) return { message: `${name} is empty, ${expected}` };
  if (typeof value === "string" && isQuoted(value, issue))
    return { message: `${name} is the text "${value}", ${expected}`, hint: "remove the quotes" };
  const message = `${name} is ${isConfidential(path) ? "not valid" : formatValue(value)}, ${expected}`;
  const hasIPv6 = [value]
    .flat()
    .some((one) => typeof one === "string" && one.split(/[-\s/,[\]]/).some(isIPv6));
  return hasIPv6 ? { message, hint: "IPv6 is not supported here; use IPv4" } : { message };
}

/** Whether the text would have the expected type without its quotes. */
function isQuoted(text: string, issue: Issue): boolean {
  if (issue.code === "invalid_union") return issue.errors.flat().some((inner) => isQuoted(text, inner));
  if (issue.code !== "invalid_type") return false;
  if (issue.expected === "boolean") return /^(?:true|false)$/i.test(text);
  return ["number", "int"].includes(issue.expected) && /^[-+]?\d+(?:\.\d+)?$/.test(text);
}

function formatValue(value: unknown): string {
  if (Array.isArray(value)) return value.length === 0 ? "an empty list" : "a list";
  if (typeof value !== "string" && typeof value !== "number" && typeof value !== "boolean")
    return "a section";
  const text = withoutCredentials(String(value)).replaceAll(/\s+/g, " ");
  return text === "" ? '""' : text.length > 80 ? `${text.slice(0, 77)}…` : text;
}

function toPath(path: readonly PropertyKey[]): Path {
  return path.map((step) => (typeof step === "number" ? step : String(step)));
}

type Shape = z.core.JSONSchema._JSONSchema | undefined;

let rootShape: Shape;

function getRootShape(): Shape {
  rootShape ??= z.toJSONSchema(specSchema, { io: "input" });
  return rootShape;
}

/** The keys that a section of castle.yaml may have; none if the path leads to no section. */
function knownKeys(path: Path): readonly string[] {
  const shape = path.reduce<Shape>(
    (at, step) => (typeof step === "number" ? itemsOf(at) : (valuesOf(at) ?? propertiesOf(at)[step])),
    getRootShape(),
  );
  return Object.keys(propertiesOf(shape));
}

/** Where in castle.yaml a key of exactly this name belongs; lists are left out. */
function sectionsWith(key: string): readonly Path[] {
  const found: Path[] = [];
  const walk = (shape: Shape, path: Path): void => {
    for (const [name, child] of Object.entries(propertiesOf(shape))) {
      if (name === key) found.push(path);
      walk(child, [...path, name]);
    }
  };
  walk(getRootShape(), []);
  return found;
}

function propertiesOf(shape: Shape): Readonly<Record<string, Shape>> {
  if (typeof shape !== "object") return {};
  const { properties, anyOf } = shape;
  return properties ?? anyOf?.map(propertiesOf).find((found) => Object.keys(found).length > 0) ?? {};
}

/** The shape of the values in a mapping whose keys the user chooses. */
function valuesOf(shape: Shape): Shape {
  const values = typeof shape === "object" ? shape.additionalProperties : undefined;
  return typeof values === "object" ? values : undefined;
}

function itemsOf(shape: Shape): Shape {
  if (typeof shape !== "object") return undefined;
  const items = shape.items ?? shape.anyOf?.map(itemsOf).find((found) => found !== undefined);
  return Array.isArray(items) ? undefined : items;
}
