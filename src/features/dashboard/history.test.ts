import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import type { Fact } from "../../formats/home/dashboard-history.ts";
import { History } from "./history.ts";
import { describeCharts } from "./samples.ts";

let folder: string;
let time: Date;
const open = () => new History(join(folder, "dashboard.json"), () => time);
const fact = (value: string): Fact => ({ at: time.toISOString(), kind: "leader", object: "etcd", value });

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-history-"));
  time = new Date("2026-12-21T12:00:00Z");
});
afterEach(() => rm(folder, { recursive: true }));

it("the history of two dashboards is merged, and survives a restart", async () => {
  const [one, other] = [open(), open()];
  one.note([fact("c-cp-1")]);
  expect(one.measure({ "cpu c-cp-1": 0.1 })).toBe(true);
  expect(one.measure({ "cpu c-cp-1": 0.3 })).toBe(false);
  await one.save();
  time = new Date("2026-12-21T12:02:00Z");
  other.note([fact("c-cp-2")]);
  other.measure({ "cpu c-cp-1": 0.4 });
  await other.save();
  await one.save();
  const later = open();
  await later.load();
  expect(later.facts.map(({ value }) => value)).toEqual(["c-cp-1", "c-cp-2"]);
  expect(describeCharts(later.samples, "castle")).toEqual([
    {
      kind: "cpu",
      source: "castle",
      from: "2026-12-21T12:00:00.000Z",
      step: 60,
      lines: [{ object: "c-cp-1", values: [0.2, null, 0.4] }],
    },
  ]);
});

it("a damaged history file is rewritten, and a missing cluster folder is not created", async () => {
  await writeFile(join(folder, "dashboard.json"), '{"facts": [{"at"');
  const history = open();
  await history.load();
  history.note([fact("c-cp-1")]);
  await history.save();
  expect(await readFile(join(folder, "dashboard.json"), "utf8")).toContain("c-cp-1");
  const nowhere = new History(join(folder, "gone", "dashboard.json"), () => time);
  await nowhere.save();
  await expect(readFile(join(folder, "gone", "dashboard.json"))).rejects.toThrow("ENOENT");
});

it("the history keeps one day of samples, and its chart is downsampled", () => {
  const history = open();
  const begun = time.getTime();
  for (let minute = 0; minute < 2_000; minute += 1) {
    time = new Date(begun + minute * 60_000);
    history.measure({ "cpu c-cp-1": 0.5 });
  }
  expect(history.samples.size).toBe(1_440);
  const [chart] = describeCharts(history.samples, "castle");
  expect(chart?.step).toBe(300);
  expect(chart?.lines[0]?.values.length).toBeLessThanOrEqual(289);
});
