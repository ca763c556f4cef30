import { z } from "zod";

/**
 * The entry `literal-placeholders`: the IDs of the strings in patches whose ${NAME} stays text. Before 0.4.0, castle sent
 * such strings to the nodes as written, and replacing them now would change a running cluster.
 */
export const literalsShape = z.array(z.string());

/**
 * Whether a backup is from before 0.4.0: its files have one of the placeholders, but it has no stored value.
 * @param texts its castle.yaml, and the files that this refers to
 */
export function predatesValues(
  secretNames: readonly string[],
  texts: readonly string[],
  placeholders: readonly string[],
): boolean {
  if (secretNames.some((name) => name.startsWith("value-"))) return false;
  const text = texts.join("\n").replaceAll("$${", "");
  return placeholders.some((found) => text.includes(found));
}
