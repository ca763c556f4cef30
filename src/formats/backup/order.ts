import type { Origin } from "./origin.ts";

/** A backup, or one of its snapshots. */
export interface Dated {
  readonly origin?: Pick<Origin, "counter" | "follows"> | undefined;
  readonly taken: Date | string;
}

const toMs = (time: Date | string = new Date(0)) => new Date(time).getTime();
const readCounter = ({ origin }: Dated) => origin?.counter ?? 0;

/**
 * Sorts by the counter, highest first.
 *
 * The backups of 0.6.0 and earlier releases have none, and their schedule goes on writing until the next `castle up`. Their
 * dates place them: such a backup is newer than one with a counter if it is dated later, unless that one `follows` it.
 */
export function sortNewestFirst<T extends Dated>(all: readonly T[]): readonly T[] {
  const byDate = all.map((one) => ({ one, ms: toMs(one.taken) })).toSorted((a, b) => b.ms - a.ms);
  const counted = byDate.filter(({ one }) => readCounter(one) > 0);
  const oldestFirst = byDate.filter(({ one }) => readCounter(one) === 0).toReversed();
  const sorted: T[] = [];
  for (const { one, ms } of counted.toSorted((a, b) => readCounter(b.one) - readCounter(a.one))) {
    const limit = Math.max(ms, toMs(one.origin?.follows));
    for (let next = oldestFirst.at(-1); next !== undefined && next.ms > limit; next = oldestFirst.at(-1)) {
      sorted.push(next.one);
      oldestFirst.pop();
    }
    sorted.push(one);
  }
  return sorted.concat(oldestFirst.toReversed().map(({ one }) => one));
}

export function isNewer(one: Dated, other: Dated): boolean {
  return sortNewestFirst([other, one])[0] !== other;
}

/** The place of a new backup after all of these. @param remembered the cluster's own counter */
export function placeAfter(
  all: readonly Dated[],
  remembered = 0,
): { readonly counter: number; readonly follows?: string } {
  const [latest] = sortNewestFirst(all.filter((one) => readCounter(one) === 0));
  const counter = all.reduce((highest, one) => Math.max(highest, readCounter(one)), remembered) + 1;
  return { counter, ...(latest && { follows: new Date(latest.taken).toISOString() }) };
}
