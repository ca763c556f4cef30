import { expect, it, vi } from "vitest";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import type { Report } from "../../journal/step.ts";
import { judgeRestored } from "./check-health.ts";

it.each([
  ["backup-age", { schedule: "@daily" }, true],
  ["backup-age", {}, false],
  ["workloads", { schedule: "@daily" }, false],
])("a finding of %s with %o is only a warning: %s", (id, backup, isExcused) => {
  const context = {
    castle: { ...fortress, backup: { ...backup, maxAgeHours: 26 } },
    report: vi.fn<Report>(),
  };
  const findings = [{ severity: "warning", object: "", message: "", fix: "" }] as const;
  expect(judgeRestored(context, [{ id, title: "", verdict: "findings", findings }])).toBe(isExcused);
  expect(context.report).toHaveBeenCalledTimes(isExcused ? 1 : 0);
});
