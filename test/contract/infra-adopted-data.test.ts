import { expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { formatViolations } from "../fixtures/simulation/report.ts";
import { simulate } from "../fixtures/simulation/simulate.ts";

it.skipIf(!canRunLab)(
  "a local volume on an adopted VM's second disk survives down, replace, rebuild, and kills",
  { timeout: 20 * 60_000 },
  async ({ signal }) => {
    const report = await simulate({ seed: 0, sequences: 1, minutes: 0, scenario: "adopted-disk" }, signal);
    expect(formatViolations(report).join("\n\n")).toBe("");
    for (const command of ["down", "replace"]) expect(report.commands[command]?.killed).toBeGreaterThan(0);
  },
);
