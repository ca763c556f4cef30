import { z } from "zod";

/** What would be right, as the end of a sentence; see schema.ts. */
type Expected = string | ((input: unknown) => string);

export function text(pattern: RegExp, expected: Expected) {
  const error =
    typeof expected === "string" ? expected : ({ input }: { readonly input?: unknown }) => expected(input);
  return z.string({ error }).regex(pattern, { error, abort: true });
}

/** A part of a host name. */
export const label = "[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?";
export const labelPattern = new RegExp(`^${label}$`);

export function list<Item extends z.ZodType>(item: Item, expected: string) {
  return z.array(item, { error: expected }).min(1, { error: expected });
}

export function webAddress(expected: string, scheme: "https" | "https?" = "https?") {
  return text(new RegExp(`^${scheme}://[^\\s/@:]+(?::[0-9]{1,5})?(?:/[^\\s]*)?$`), expected);
}

export function wholeNumber(least: number, most: number, expected: string) {
  const error = `${expected}, a whole number from ${least} to ${most}`;
  return z.int({ error }).min(least, { error }).max(most, { error });
}

export function section<Shape extends z.core.$ZodLooseShape>(shape: Shape) {
  const error = `a section with the keys ${Object.keys(shape).join(", ")}`;
  return z.strictObject(shape, { error });
}

export const yesOrNo = z.boolean({ error: "true or false" });
