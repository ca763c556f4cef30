/**
 * The same value with the keys of all its objects in order, and without undefined fields.
 * @param first keys that come before the alphabetical ones, in this order
 */
export function sortKeys(value: unknown, first: readonly string[] = []): unknown {
  if (Array.isArray(value)) return value.map((entry) => sortKeys(entry, first));
  if (typeof value !== "object" || value === null) return value;
  const rank = (key: string) => (first.includes(key) ? first.indexOf(key) : first.length);
  return Object.fromEntries(
    Object.entries(value)
      .filter(([, entry]) => entry !== undefined)
      .sort(([one], [other]) => rank(one) - rank(other) || (one < other ? -1 : 1))
      .map(([key, entry]) => [key, sortKeys(entry, first)]),
  );
}
