import { expect, it } from "vitest";
import { AT, healthyExamination } from "../../../../test/fixtures/examination/healthy.ts";
import type { ScheduleStatus } from "../../backup/schedule/status.ts";
import { backupSchedule } from "./backup-schedule.ts";
import { judge } from "../../../../test/fixtures/examination/diagnose.ts";

const hoursAgo = (hours: number) => new Date(AT.getTime() - hours * 3_600_000);
const backup = { to: "s3://backups", schedule: "@daily", volumes: { include: ["*/*"] }, maxAgeHours: 26 };
const working = {
  section: JSON.stringify(backup),
  isSuspended: false,
  installed: hoursAgo(99),
  succeeded: hoursAgo(25),
  failure: undefined,
};

it.each<[string, Partial<ScheduleStatus> | undefined, string[]]>([
  ["works", {}, []],
  ["is new", { installed: hoursAgo(1), succeeded: undefined }, []],
  ["never ran", { succeeded: undefined }, ["for 99 hours"]],
  ["is late", { succeeded: hoursAgo(26) }, ["for 26 hours"]],
  ["failed", { failure: { job: "backup-1", reason: "no bucket" } }, ["failed: no bucket"]],
  ["is suspended", { isSuspended: true }, ["suspended"]],
  ["is outdated", { section: "{}" }, ["differs"]],
  ["is missing", undefined, ["not installed"]],
])("judges a schedule that %s", (_, change, messages) => {
  const healthy = healthyExamination();
  const schedule = change && { ...working, ...change };
  expect(
    judge(backupSchedule, { ...healthy, castle: { ...healthy.castle, backup }, schedule }),
  ).toMatchObject(messages.map((text) => ({ message: expect.stringContaining(text) })));
});
