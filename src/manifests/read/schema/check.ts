import { checkConstraints, describeEnum } from "./constraints.ts";
import { appendPath, isUnresolved, joinPath } from "./fields.ts";
import { type Format, parseQuantity } from "./formats.ts";
import type { Violation } from "./rule.ts";
import { typeRules } from "./rules.ts";
import type { Field, Schema } from "./schema.ts";
import { type Scope, suggestField } from "./suggest.ts";
import { isMapping } from "../../../spec/config-tree.ts";

export interface Mismatch extends Violation {
  /** `type` includes missing fields. A `constraint` comes from a CRD, and a `rule` from rules.ts. */
  readonly reason: "type" | "constraint" | "rule" | "unknown-field";
}

/** Required by the OpenAPI document, although the API server accepts their zero values. */
const OMISSIBLE: ReadonlySet<string> = new Set([
  "apiextensions.v1.CustomResourceDefinitionVersion.served",
  "apps.v1.ControllerRevision.data",
  "core.v1.HTTPHeader.value",
  "core.v1.ISCSIPersistentVolumeSource.lun",
  "core.v1.ISCSIVolumeSource.lun",
  "core.v1.LimitRangeSpec.limits",
  "core.v1.PreferredSchedulingTerm.preference",
  "core.v1.Sysctl.value",
  "storage.v1.CSIDriver.spec",
  "storage.v1.TokenRequest.audience",
]);

interface Place {
  readonly path: string;
  /** The objects around the value, innermost first. */
  readonly scopes: readonly Scope[];
}

/** Checks a value against its type. Nulls count as missing, and unresolved values fit any type. */
export function checkType(
  schema: Schema,
  type: string,
  value: unknown,
  place: Place = { path: "", scopes: [] },
): readonly Mismatch[] {
  if (value === null || value === undefined || type === "any" || isUnresolved(value)) return [];
  const { path, scopes } = place;
  const constraints = schema.constrained[type];
  if (constraints !== undefined) {
    const inner = checkType(schema, constraints.type, value, place);
    // An empty string may be a variable without a value, which Flux turns into null.
    if (inner.some(isTypeError) || value === "") return inner;
    return [...inner, ...addReason("constraint", checkConstraints(constraints, path, value))];
  }
  const shape = checkShape(schema, type, value);
  if (shape !== undefined) return [{ path, reason: "type", message: shape }];
  if (Array.isArray(value)) {
    return value.flatMap((item: unknown, index) =>
      checkType(schema, type.slice(1), item, { scopes, path: `${path}[${index}]` }),
    );
  }
  return isMapping(value) ? checkFields(schema, type, value, place) : [];
}

export function addReason(
  reason: Mismatch["reason"],
  violations: readonly Violation[],
  parent = "",
): readonly Mismatch[] {
  return violations.map((one) => ({ ...one, reason, path: appendPath(parent, one.path) }));
}

export function isTypeError({ reason }: Mismatch): boolean {
  return reason === "type";
}

function checkFields(
  schema: Schema,
  type: string,
  value: Readonly<Record<string, unknown>>,
  place: Place,
): readonly Mismatch[] {
  const fields = schema.types.get(type) ?? new Map<string, Field>();
  const rest = type.startsWith("{") ? type.slice(1) : fields.get("*")?.type;
  const scopes = [{ path: place.path, type }, ...place.scopes];
  const found = Object.entries(value).flatMap(([name, inner]): readonly Mismatch[] => {
    const path = joinPath(place.path, name);
    if (path === "sops") return [];
    const innerType = fields.get(name)?.type ?? rest;
    if (innerType !== undefined) return checkType(schema, innerType, inner, { path, scopes });
    if (isUnresolved(name)) return [];
    const fits = (other: string) =>
      inner === null || isUnresolved(inner) || checkShape(schema, other, inner) === undefined;
    const hint = suggestField(schema, name, scopes, fits);
    const message = hint === undefined ? "unknown field" : `unknown field; ${hint}`;
    return [{ path, reason: "unknown-field", message, isUncertain: hint === undefined || inner === null }];
  });
  if (Object.keys(value).some(isUnresolved)) return found;
  for (const [name, { isRequired }] of fields) {
    if (isRequired && (value[name] ?? null) === null && !OMISSIBLE.has(`${type}.${name}`))
      found.push({ path: joinPath(place.path, name), reason: "type", message: "is required" });
  }
  const rules = typeRules[type];
  // A wrong type would make rules fail for the wrong reason.
  if (rules === undefined || found.some(isTypeError)) return found;
  const known = Object.fromEntries(Object.entries(value).filter(([name]) => fields.has(name)));
  return [
    ...found,
    ...addReason(
      "rule",
      rules.flatMap((rule) => rule(known)),
      place.path,
    ),
  ];
}

const isText = (value: unknown): value is string => typeof value === "string";

function isBase64(text: string): boolean {
  return text.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(text);
}

const SHAPES = new Map<string, Format>([
  ["[", { fits: Array.isArray, expected: "a list" }],
  ["{", { fits: isMapping, expected: "a map" }],
  ["string", { fits: isText, expected: "a string" }],
  ["integer", { fits: Number.isInteger, expected: "an integer" }],
  ["number", { fits: (value) => typeof value === "number", expected: "a number" }],
  ["boolean", { fits: (value) => typeof value === "boolean", expected: "true or false" }],
  [
    "bytes",
    { fits: (value) => isText(value) && isBase64(value.replaceAll(/[\r\n]/g, "")), expected: "base64" },
  ],
  [
    "quantity",
    { fits: (value) => !Number.isNaN(parseQuantity(value)), expected: "a quantity such as 500m or 2Gi" },
  ],
  [
    "int-or-string",
    { fits: (value) => Number.isInteger(value) || isText(value), expected: "an integer or a string" },
  ],
]);

/** Checks a value without its items and fields. The message leaves the value out, because it may be a secret. */
function checkShape(schema: Schema, name: string, value: unknown): string | undefined {
  const type = schema.constrained[name]?.type ?? name;
  if (type.startsWith("=")) {
    const words = type.slice(1).split("|");
    return isText(value) && (value === "" || words.includes(value)) ? undefined : describeEnum(words, value);
  }
  const shape = SHAPES.get(type) ?? SHAPES.get(schema.types.has(type) ? "{" : type.charAt(0));
  if (shape === undefined || shape.fits(value)) return undefined;
  if (type === "bytes" || type === "quantity") return `must be ${shape.expected}`;
  if (typeof value === "object")
    return `must be ${shape.expected}, not a ${Array.isArray(value) ? "list" : "map"}`;
  return `must be ${shape.expected}, not a ${typeof value}${name === "string" ? "; put it in quotes" : ""}`;
}
