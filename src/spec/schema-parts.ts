import { mapValues } from "es-toolkit";
import { z } from "zod";
import { addressPattern } from "./address.ts";
import { guessSize, sizePattern } from "./size.ts";

/** The expected value, phrased as the end of a sentence; see schema.ts. */
type Expected = string | ((input: unknown) => string);

export function text(pattern: RegExp, expected: Expected): z.ZodString {
  const error =
    typeof expected === "string" ? expected : ({ input }: { readonly input?: unknown }) => expected(input);
  return z.string({ error }).regex(pattern, { error, abort: true });
}

/** A part of a host name. */
export const label = "[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?";
export const labelPattern = new RegExp(`^${label}$`);

export function list<Item extends z.ZodType>(item: Item, expected: string): z.ZodArray<Item> {
  return z.array(item, { error: expected }).min(1, { error: expected });
}

export function listUpTo<Item extends z.ZodType>(most: number, item: Item, items: string): z.ZodArray<Item> {
  return z.array(item, { error: `a list of ${items}` }).max(most, { error: `at most ${most} entries` });
}

export function webAddress(expected: string, scheme: "https" | "https?" = "https?"): z.ZodString {
  return text(new RegExp(`^${scheme}://[^\\s/@:]+(?::[0-9]{1,5})?(?:/[^\\s]*)?$`), expected);
}

export function wholeNumber(least: number, most: number, expected: string): z.ZodInt {
  const error = `${expected}, a whole number from ${least} to ${most}`;
  return z.int({ error }).min(least, { error }).max(most, { error });
}

export type Section<Shape extends z.core.$ZodLooseShape> = z.ZodObject<
  z.util.Writeable<Shape>,
  z.core.$strict
>;

export function section<Shape extends z.core.$ZodLooseShape>(shape: Shape): Section<Shape> {
  const error = `a section with the keys ${Object.keys(shape).join(", ")}`;
  return z.strictObject(shape, { error });
}

type Requiring<Shape extends Record<Key, z.ZodType>, Key extends string> = {
  [K in keyof Shape]: K extends Key ? Shape[K] : z.ZodOptional<Shape[K] & z.ZodType>;
};

/** A section in which only these keys are required. zod's `required` would replace their messages. */
export function sectionRequiring<const Key extends string, Shape extends Record<Key, z.ZodType>>(
  required: readonly Key[],
  shape: Shape,
): Section<Requiring<Shape, Key>> {
  const keys = mapValues<Record<string, z.ZodType>, string, z.ZodType>(shape, (value, key) =>
    required.some((one) => one === key) ? value : value.optional(),
  );
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- mapValues widens the keys
  return section(keys as Requiring<Shape, Key>);
}

export const yesOrNo = z.boolean({ error: "true or false" });

export const address = text(addressPattern, "an IPv4 address such as 192.168.1.210");
export const size = text(sizePattern, (input) => {
  const likely = guessSize(input);
  const example = likely === undefined ? "4GiB" : likely;
  return `a whole number with the unit MiB, GiB or TiB, ${likely === undefined ? "such as" : "probably"} ${example}`;
});
