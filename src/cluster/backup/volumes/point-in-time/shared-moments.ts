import { groupBy } from "es-toolkit";
import type { Pod } from "../../../../clients/kubernetes/model/pod.ts";
import type { HeldVolume } from "../../../../formats/backup/contents.ts";
import { parseHeldClaim } from "../../restore/place-volumes.ts";
import { describeWriter } from "./writers.ts";

/** The pods around a backup. One may have started meanwhile. */
export interface ListedPods {
  readonly before: readonly Pod[];
  /** Undefined if they could not be listed. */
  readonly after: readonly Pod[] | undefined;
}

/** Claims that have to share their moment. */
interface Link {
  readonly claims: readonly string[];
  /** A clause that another claim's name completes. */
  readonly cause: string;
}

/**
 * A database can span the claims that a pod writes to. So a claim is of one moment only if those share it: for example,
 * PostgreSQL's data is not if its log was read in another group, was not of one moment, or is missing.
 * @param groups the claims that were read together. Those in none, such as excluded ones, do not count
 * @returns the reason for each claim that is of one moment only by itself
 */
export function findUnsharedMoments(
  groups: readonly (readonly string[])[],
  held: readonly HeldVolume[],
  pods: ListedPods,
): ReadonlyMap<string, string> {
  const groupOf = new Map(groups.flatMap((group) => group.map((claim) => [claim, group])));
  const moments = new Map(
    held
      .filter(({ consistency }) => consistency?.pointInTime !== false)
      .map(({ claim }) => [claim, groupOf.get(claim)]),
  );
  const reasons = new Map<string, string>();
  for (const { claims, cause } of listLinks(pods, groups.flat())) {
    const written = claims.filter((claim) => groupOf.has(claim));
    for (const claim of written.filter((one) => moments.has(one) && !reasons.has(one))) {
      const other = written.find((one) => moments.get(one) !== moments.get(claim));
      if (other !== undefined)
        reasons.set(claim, `${cause} ${other}, which was not copied at the same moment`);
    }
  }
  return reasons;
}

/** An unknown pod may write to any claims of one namespace. */
function listLinks({ before, after }: ListedPods, names: readonly string[]): readonly Link[] {
  const known = [...before, ...(after ?? [])]
    .flatMap((pod) => describeWriter(pod, []) ?? [])
    .map(({ name, claims }) => ({ claims, cause: `pod ${name} also writes to` }));
  if (after !== undefined) return known;
  const namespaces = groupBy(names, (claim) => parseHeldClaim({ claim }).namespace);
  const cause = "castle could not list the pods afterward, and one may also write to";
  return [...known, ...Object.values(namespaces).map((claims) => ({ claims, cause }))];
}
