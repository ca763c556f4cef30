import { type Context, Script, createContext } from "node:vm";
import type { Violation } from "./rule.ts";
import type { Constraints } from "./schema.ts";
import { isTypo } from "../../../spec/nearest.ts";

/** Checks a value of the right type. A violation is uncertain if other releases of a CRD tend to differ in it. */
export function checkConstraints(
  constraints: Constraints,
  path: string,
  value: unknown,
): readonly Violation[] {
  const { enum: allowed, pattern } = constraints;
  if (allowed !== undefined && typeof value !== "object" && !allowed.includes(value)) {
    const words = allowed.map(String);
    const text = (typeof value === "string" ? value : JSON.stringify(value)).toLowerCase();
    const isMisspelled = words.some((word) => isTypo(text, word) || word.toLowerCase().startsWith(text));
    const isExtensible = words.length > 4 || /\.(?:type|provider|name)$/.test(path);
    return [{ path, message: describeEnum(words, value), isUncertain: isExtensible && !isMisspelled }];
  }
  if (pattern !== undefined && typeof value === "string" && !mayMatch(pattern, value)) {
    const isDuration = pattern.includes("ms|s|m");
    return [
      { path, message: `must match ${pattern}${isDuration ? " (a duration such as 30s or 10m)" : ""}` },
    ];
  }
  const [size, minimum = -Infinity, maximum = Infinity, subject] = measure(constraints, value);
  if (size < minimum) return [{ path, message: `${subject}must be at least ${minimum}` }];
  const message = `${subject}must be at most ${maximum}`;
  return size > maximum ? [{ path, message, isUncertain: Array.isArray(value) }] : [];
}

function measure(limits: Constraints, value: unknown) {
  if (Array.isArray(value))
    return [value.length, limits.minItems, limits.maxItems, "the number of items "] as const;
  if (typeof value === "string")
    return [Array.from(value).length, limits.minLength, limits.maxLength, "the length "] as const;
  return [typeof value === "number" ? value : Number.NaN, limits.minimum, limits.maximum, ""] as const;
}

/** Shows the value if it is short: unlike other fields, an enum holds no secret. */
export function describeEnum(words: readonly string[], value: unknown): string {
  const choices = words.filter((word) => word !== "");
  const actual = typeof value === "string" && value.length <= 40 ? `, not "${value}"` : "";
  return `must be ${choices.length === 1 ? "" : "one of "}${choices.join(", ")}${actual}`;
}

/** RE2 syntax that JavaScript accepts with another meaning. */
const GO_SYNTAX = /\[:\^?[a-z]+:\]|\\[ApPQz]|\\x\{|\[\^?\]/;
/** Patterns are written for RE2, which never backtracks. Some, such as Cilium's, take exponential time here. */
const MATCH_TIMEOUT_MS = 250;
const MATCH = new Script("new RegExp(pattern).test(text)");
let context: Context | undefined;

/** Also true if the pattern cannot be evaluated. */
function mayMatch(pattern: string, text: string): boolean {
  if (GO_SYNTAX.test(pattern)) return true;
  context ??= createContext();
  try {
    return (
      MATCH.runInContext(Object.assign(context, { pattern, text }), { timeout: MATCH_TIMEOUT_MS }) === true
    );
  } catch {
    return true;
  }
}
