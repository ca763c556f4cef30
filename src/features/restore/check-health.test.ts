import { expect, it, vi } from "vitest";
import { fortress } from "../../../test/fixtures/talos/castle.ts";
import type { Report } from "../../support/journal/step.ts";
import { judgeRestored } from "./check-health.ts";

it.each([
  ["backup-age", { schedule: "@daily" }, true],
  ["backup-age", {}, false],
  ["volume-backups", {}, true],
  ["volume-holds", {}, false],
  ["workloads", { schedule: "@daily" }, false],
])("a finding of %s with %o is only a warning: %s", (id, backup, isExcused) => {
  const context = {
    castle: { ...fortress, backup: { ...backup, volumes: { include: ["*/*"] }, maxAgeHours: 26 } },
    report: vi.fn<Report>(),
  };
  const findings = [{ severity: "warning", object: "a", message: "b", fix: "c" }] as const;
  expect(judgeRestored(context, [{ id, title: "", verdict: "findings", findings }])).toBe(isExcused);
  const message = isExcused ? "a: b" : `The check ${id} fails: a: b`;
  expect(context.report.mock.calls).toEqual([[{ type: "warning", message, hint: "c" }]]);
});

it("names a check without a result", () => {
  const report = vi.fn<Report>();
  const check = { id: "dns", title: "", verdict: "unknown", findings: [], unknown: "no answer" } as const;
  expect(judgeRestored({ castle: fortress, report }, [check])).toBe(false);
  expect(report.mock.calls).toMatchObject([[{ message: "The check dns has no result: no answer" }]]);
});
