import { sortKeys } from "../../../support/sort-keys.ts";

/** JSON with sorted keys, two spaces and a final line end: the same value always gives the same bytes. */
export function sortedJson(value: unknown): string {
  return `${JSON.stringify(sortKeys(value), undefined, 2)}\n`;
}
