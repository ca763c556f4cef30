import { expect, it } from "vitest";
import type { Fact } from "../../formats/home/dashboard-history.ts";
import { minuteOf } from "./samples.ts";
import { describeEvents } from "./timeline.ts";
import type { DashboardRun } from "./documents.ts";

const NOW = new Date("2026-12-21T12:00:00Z");
const at = (time: string) => `2026-12-21T${time}.000Z`;
const fact = (time: string, kind: Fact["kind"], object: string, value: string): Fact => ({
  at: at(time),
  kind,
  object,
  value,
});
/** Somebody looked in all these minutes. */
const looks = (...times: readonly string[]) =>
  new Map(times.map((time) => [minuteOf(new Date(at(time))), {}]));

it("the timeline shows changes and their durations, but not the initial state", () => {
  const facts = [
    fact("10:00:00", "leader", "etcd", "c-cp-1"),
    fact("10:00:00", "power", "c-worker-1", "running"),
    fact("11:00:00", "power", "c-worker-1", "stopped"),
    fact("11:00:40", "power", "c-worker-1", "running"),
    fact("11:01:00", "leader", "etcd", "c-cp-2"),
    { ...fact("11:02:00", "finding", "Deployment a/b", "critical"), text: "0 of 1 are ready" },
  ];
  const samples = looks("10:59:00", "11:00:00", "11:01:00");
  expect(describeEvents({ facts, samples, runs: [] }, NOW)).toEqual([
    {
      at: at("11:02:00"),
      ongoing: true,
      kind: "finding",
      object: "Deployment a/b",
      text: "0 of 1 are ready",
      state: "bad",
    },
    {
      at: at("11:01:00"),
      kind: "leader",
      object: "c-cp-2",
      text: "became the etcd leader (previously c-cp-1)",
      state: "info",
    },
    {
      at: at("11:00:00"),
      until: at("11:00:40"),
      kind: "machine",
      object: "c-worker-1",
      text: "off",
      state: "bad",
    },
  ]);
});

it("a change while the dashboard was not running is shown as a time range", () => {
  const facts = [fact("08:00:00", "vip", "vip", "c-cp-1"), fact("11:00:00", "vip", "vip", "c-cp-2")];
  const [event] = describeEvents({ facts, samples: looks("08:00:00", "11:00:00"), runs: [] }, NOW);
  expect(event).toMatchObject({ at: at("08:01:00"), until: at("11:00:00"), unwatched: true });
});

it("a machine that castle powers off is shown as work in progress, and a publication as a release", () => {
  const run: DashboardRun = {
    verb: "publish",
    started: at("10:30:00"),
    ended: at("11:30:00"),
    state: "done",
    steps: [],
  };
  const facts = [
    fact("10:00:00", "power", "c-cp-1", "running"),
    fact("11:00:00", "power", "c-cp-1", "stopped"),
  ];
  const events = describeEvents({ facts, samples: looks(), runs: [run] }, NOW);
  expect(events).toMatchObject([
    { kind: "machine", state: "working" },
    { kind: "release", object: "castle publish", state: "good" },
  ]);
});

it("the same change to all machines at once is one event", () => {
  const names = ["a", "b", "c", "d", "e", "f", "g"];
  const facts = names.map((name) => fact("11:00:00", "power", name, "stopped"));
  expect(describeEvents({ facts, samples: looks(), runs: [] }, NOW)).toMatchObject([
    { object: "a, b, c, d, e and 2 more", text: "off", ongoing: true },
  ]);
});
