import { expect, it } from "vitest";
import { NO_READINGS } from "./readings.ts";
import { Schedule } from "./schedule.ts";

const due = (schedule: Schedule, source: "status" | "health" | "machines", now: number) =>
  schedule.timeToNext(source, NO_READINGS, now);

it("a change makes the dependent sources due earlier, but not the source that reported it", () => {
  const schedule = new Schedule();
  expect(due(schedule, "status", 0)).toBe(0);
  for (const source of ["status", "health", "machines"] as const) {
    schedule.noteLook(source, { begun: 1_000, ended: 2_000 });
  }
  expect(due(schedule, "status", 2_000)).toBe(30_000);
  schedule.noteChange("status", 3_000);
  expect(due(schedule, "status", 3_000)).toBe(29_000);
  expect(due(schedule, "health", 3_000)).toBe(14_000);
  schedule.noteChange("machines", 4_000);
  expect(due(schedule, "status", 4_000)).toBe(0);
  expect(due(schedule, "machines", 2_500)).toBe(500);
});

it("a query that began before a change is repeated", () => {
  const schedule = new Schedule();
  schedule.noteChange("machines", 3_000);
  schedule.noteLook("status", { begun: 2_000, ended: 4_000 });
  expect(due(schedule, "status", 4_000)).toBe(0);
  schedule.noteLook("status", { begun: 4_000, ended: 5_000 });
  expect(due(schedule, "status", 5_000)).toBe(30_000);
});
