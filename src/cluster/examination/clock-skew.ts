/** Exceeds the measurement error, since nodes report their boot time in whole seconds. */
const MAX_SKEW_MS = 3_000;

/** Describes a skew in milliseconds; undefined if it is negligible or unknown. */
export function describeSkew(skew: number | undefined): string | undefined {
  if (skew === undefined || Math.abs(skew) <= MAX_SKEW_MS) return undefined;
  return `its clock is ${Math.round(Math.abs(skew) / 1000)} s ${skew > 0 ? "ahead of" : "behind"} this machine's`;
}
