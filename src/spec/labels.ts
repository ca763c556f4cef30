import { z } from "zod";
import type { Taint } from "./castle.ts";
import { label, section, text } from "./schema-parts.ts";

const NAME = String.raw`[A-Za-z0-9](?:[-\w.]{0,61}[A-Za-z0-9])?`;
const KEY = String.raw`(?:(?=[^/]{1,253}/)${label}(?:\.${label})*/)?${NAME}`;
const SYNTAX =
  "at most 63 letters, digits, dashes, underscores and dots, with a letter or digit at both ends";
const EFFECTS = "NoSchedule, PreferNoSchedule or NoExecute";

export const labelKeyPattern = new RegExp(`^${KEY}$`);
export const labelValuePattern = new RegExp(`^(?:${NAME})?$`);

const key = text(labelKeyPattern, `NAME or DOMAIN/NAME, where NAME has ${SYNTAX}`);
const valueExpected = `"" or ${SYNTAX}`;
const value = z.union([text(labelValuePattern, valueExpected), z.number(), z.boolean()], {
  error: valueExpected,
});
const effect = z.enum(["NoSchedule", "PreferNoSchedule", "NoExecute"], { error: EFFECTS });
const EFFECT = `(?:${effect.options.join("|")})`;

export const labels = z.record(key, value, { error: "a mapping such as { tier: apps }" });

const taintExpected = `KEY=VALUE:EFFECT or KEY:EFFECT, where EFFECT is ${EFFECTS}`;
const taint = z.union(
  [
    text(new RegExp(`^${KEY}(?:=(?:${NAME})?)?:${EFFECT}$`), taintExpected),
    section({
      key: key.describe("The taint's key."),
      value: value.describe("The taint's value. Default: none.").optional(),
      effect: effect.describe("What happens to pods that do not tolerate the taint."),
    }),
  ],
  { error: taintExpected },
);

/** As kubectl, Kubernetes or Talos writes them. */
export const taints = z.union(
  [
    z.array(taint),
    z.record(
      key,
      text(new RegExp(`^(?:(?:${NAME})?:)?${EFFECT}$`), `VALUE:EFFECT or EFFECT, where EFFECT is ${EFFECTS}`),
    ),
  ],
  { error: 'a list such as ["pool=db:NoSchedule"]' },
);

export function resolveTaints(written: z.infer<typeof taints> = []): readonly Taint[] {
  const texts = Array.isArray(written)
    ? written.map((one) => (typeof one === "string" ? one : `${one.key}=${one.value ?? ""}:${one.effect}`))
    : Object.entries(written).map(([name, rest]) => `${name}${rest.includes(":") ? "=" : ":"}${rest}`);
  return texts.map(parseTaint);
}

function parseTaint(written: string): Taint {
  const [pair = "", last] = written.split(":");
  const [name = "", content = ""] = pair.split("=");
  return { key: name, ...(content !== "" && { value: content }), effect: effect.parse(last) };
}
