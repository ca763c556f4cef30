import { expect, it } from "vitest";
import type { Fact } from "../../formats/home/dashboard-history.ts";
import { findNewFacts, mergeFacts } from "./facts.ts";

const NOW = new Date("2026-12-21T12:00:00Z");
const leader = (at: string, value: string): Fact => ({ at, kind: "leader", object: "etcd", value });
const finding = (at: string, text: string, value = "warning"): Fact => ({
  at,
  kind: "finding",
  object: "c-cp-1",
  check: "disk",
  text,
  value,
});

it("only a change is a new fact, and another number in the same finding is not a change", () => {
  const known = [leader("1", "c-cp-1"), finding("1", "89 % of its disk are used")];
  expect(findNewFacts(known, [leader("2", "c-cp-1"), finding("2", "90.5 % of its disk are used")])).toEqual(
    [],
  );
  expect(findNewFacts(known, [leader("2", "c-cp-2")])).toHaveLength(1);
  expect(findNewFacts(known, [finding("2", "c-cp-2 does not know it")])).toHaveLength(1);
  const named = [finding("1", "c-cp-1 at 10.0.0.1 is silent")];
  expect(findNewFacts(named, [finding("2", "c-cp-2 at 10.0.0.1 is silent")])).toHaveLength(1);
  expect(findNewFacts(named, [finding("2", "c-cp-1 at 10.0.0.2 is silent")])).toHaveLength(1);
});

it("a fact that two dashboards recorded is kept once, with the earlier time", () => {
  const one = [leader("2026-12-21T10:00:00Z", "c-cp-1"), leader("2026-12-21T11:00:00Z", "c-cp-2")];
  const other = [leader("2026-12-21T10:00:09Z", "c-cp-1"), leader("2026-12-21T11:00:09Z", "c-cp-2")];
  expect(mergeFacts(one, other, NOW)).toEqual(one);
  expect(mergeFacts(other, one, NOW)).toEqual(one);
});

it("facts older than a day are kept only if they still applied a day ago", () => {
  const old = [
    leader("2026-12-19T10:00:00Z", "c-cp-1"),
    leader("2026-12-19T11:00:00Z", "c-cp-2"),
    finding("2026-12-19T11:00:00Z", "is late"),
    finding("2026-12-19T11:30:00Z", "is late", ""),
  ];
  expect(mergeFacts(old, [], NOW)).toEqual([old[1]]);
});
