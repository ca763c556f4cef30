import { expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { formatViolations } from "../fixtures/simulation/report.ts";
import { simulate } from "../fixtures/simulation/simulate.ts";

it.skipIf(!canRunLab)(
  "a new machine gets its replication, jobs, and firewall, or they stay pending, and a failover has the newest data",
  { timeout: 20 * 60_000 },
  async ({ signal }) => {
    const report = await simulate({ seed: 0, sequences: 1, minutes: 0, scenario: "inheritance" }, signal);
    expect(formatViolations(report).join("\n\n")).toBe("");
  },
);
