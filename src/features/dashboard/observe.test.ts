import { expect, it } from "vitest";
import { observeFacts } from "./observe.ts";
import { type HealthReading, NO_READINGS } from "./readings.ts";
import type { CheckResult } from "../../cluster/examination/documents.ts";

const found = { severity: "warning", object: "c-cp-1", message: "89 % of its disk are used" } as const;

function readHealth(verdict: CheckResult["verdict"]): HealthReading {
  const findings = verdict === "findings" ? [found] : [];
  return {
    checks: [{ id: "disk", title: "Disks", verdict, findings }],
    backups: { silent: "none" },
    certificates: new Map(),
    releases: new Map([["blog", "4fe1a2b"]]),
  };
}

it("a finding is resolved when its check passes, but not when the result is unknown", () => {
  const now = new Date("2026-12-21T12:00:00Z");
  const observe = (verdict: CheckResult["verdict"], known: ReturnType<typeof observeFacts>) =>
    observeFacts("health", { ...NO_READINGS, health: { value: readHealth(verdict) } }, { known, now });
  const known = observe("findings", []);
  expect(known).toMatchObject([
    { kind: "release", object: "blog", value: "4fe1a2b" },
    { kind: "finding", object: "c-cp-1", value: "warning", check: "disk" },
  ]);
  expect(observe("unknown", known)).toHaveLength(1);
  expect(observe("healthy", known)).toMatchObject([{ kind: "release" }, { kind: "finding", value: "" }]);
});
