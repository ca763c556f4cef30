import { DAY_MS } from "../../support/units.ts";
import type { Fact } from "../../formats/home/dashboard-history.ts";

/** Enough even for a day with many incidents. */
const MAX_FACTS = 2_000;

/** A fact supersedes earlier facts with the same subject. */
export function subjectOf({ at, kind, object, text = "", check = "" }: Fact): string {
  if (kind === "leader" || kind === "vip" || kind === "api") return kind;
  // Each boot is a separate fact.
  if (kind === "boot") return `${kind} ${object} ${at}`;
  // "89 % full" and "90 % full" are one finding; the digits of a name or an address are not such a number.
  return [kind, object, check, text.replaceAll(/(?<![\w.:-])\d+(\.\d+)?(?![\w.:-]*\w)/g, "#")].join(" ");
}

/** Returns the facts in `seen` that differ from what is already known. */
export function findNewFacts(known: readonly Fact[], seen: readonly Fact[]): readonly Fact[] {
  const latest = new Map(known.map((fact) => [subjectOf(fact), fact.value]));
  return seen.filter((fact) => latest.get(subjectOf(fact)) !== fact.value);
}

/**
 * Merges the facts of two dashboards for the same cluster in chronological order. Drops duplicates
 * and facts that ended more than a day ago.
 */
export function mergeFacts(one: readonly Fact[], other: readonly Fact[], now: Date): readonly Fact[] {
  const latest = new Map<string, Fact>();
  const superseded = new Set<Fact>();
  const oldest = new Date(now.getTime() - DAY_MS).toISOString();
  const merged = [...one, ...other]
    .toSorted((left, right) => left.at.localeCompare(right.at))
    .filter((fact) => {
      const subject = subjectOf(fact);
      const before = latest.get(subject);
      if (before?.value === fact.value) return false;
      latest.set(subject, fact);
      // Keep the state at the start of the day, as the baseline for later changes.
      if (before !== undefined && fact.at < oldest) superseded.add(before);
      return true;
    });
  return merged
    .filter((fact) => {
      const isOver = fact.kind === "boot" || fact.value === "";
      return !superseded.has(fact) && !(isOver && fact.at < oldest);
    })
    .slice(-MAX_FACTS);
}
