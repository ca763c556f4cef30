import type { HeldVolume } from "../../files/contents.ts";
import type { Writer } from "./writers.ts";

/**
 * A database can span the claims that a pod writes to. So a claim is of one moment only if those share it: for example,
 * PostgreSQL's data is not if its log was read in another group, was not of one moment, or is missing.
 * @param groups the claims that were read together. Those in none, such as excluded ones, do not count
 * @returns the reason for each claim that is of one moment only by itself
 */
export function findUnsharedMoments(
  groups: readonly (readonly string[])[],
  held: readonly HeldVolume[],
  writers: readonly Writer[],
): ReadonlyMap<string, string> {
  const groupOf = new Map(groups.flatMap((group) => group.map((claim) => [claim, group])));
  const moments = new Map(
    held
      .filter(({ consistency }) => consistency?.pointInTime !== false)
      .map(({ claim }) => [claim, groupOf.get(claim)]),
  );
  const reasons = new Map<string, string>();
  for (const { name, claims } of writers) {
    const written = claims.filter((claim) => groupOf.has(claim));
    for (const claim of written.filter((one) => moments.has(one))) {
      const other = written.find((one) => moments.get(one) !== moments.get(claim));
      if (other !== undefined)
        reasons.set(claim, `pod ${name} also writes to ${other}, which was not copied at the same moment`);
    }
  }
  return reasons;
}
