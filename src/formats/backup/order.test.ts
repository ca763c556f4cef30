import * as fc from "fast-check";
import { expect, it } from "vitest";
import { type Dated, placeAfter, sortNewestFirst } from "./order.ts";

interface Written extends Dated {
  readonly number: number;
}

/** Writes a backup for each day that a clock shows. "old 5" is one of an earlier release, without a counter. */
function write(days: readonly (number | `old ${number}`)[]): readonly Written[] {
  const all: Written[] = [];
  for (const [number, day] of days.entries()) {
    const taken = new Date(Date.UTC(2026, 0, Number(String(day).replace("old ", ""))));
    all.push({ number, taken, origin: typeof day === "number" ? placeAfter(all) : {} });
  }
  return all;
}

const sortNumbers = (all: readonly Written[]) => sortNewestFirst(all).map(({ number }) => number);

it.each<[string, Parameters<typeof write>[0]]>([
  ["a clock was a year ahead", [1, 400, 3]],
  ["a clock is years behind", [1, 2, -2_000]],
  ["the first counted backup has a slow clock", ["old 1", "old 2", -2_000]],
  ["an earlier release has dated its last backup in the future", ["old 1", "old 400", 3, 4]],
  ["the schedule of an earlier release goes on writing", ["old 1", 2, "old 3", "old 4", 5, "old 6"]],
  ["that schedule follows a backup with a slow clock", ["old 1", -2_000, "old 3", 4]],
])("backups are in the order of writing if %s", (_, days) => {
  const all = write(days);
  for (const given of [all, all.toReversed()])
    expect(sortNumbers(given)).toEqual([...days.keys()].toReversed());
});

it("after an upgrade, no clock changes the order", () => {
  fc.assert(
    fc.property(fc.uniqueArray(fc.nat(999)), fc.array(fc.nat(999)), (earlier, counted) => {
      const days = [...earlier.toSorted((a, b) => a - b).map((day) => `old ${day}` as const), ...counted];
      expect(sortNumbers(write(days))).toEqual([...days.keys()].toReversed());
    }),
  );
});

it("a counter exceeds those of the location, and the one that the cluster remembers", () => {
  const all = write([1, 2, 3]);
  expect([placeAfter([]), placeAfter(all, 2), placeAfter(all, 7)]).toEqual(
    [1, 4, 8].map((counter) => ({ counter })),
  );
});
