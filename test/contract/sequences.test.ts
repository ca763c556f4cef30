import { describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { formatViolations } from "../fixtures/simulation/report.ts";
import { readSettings } from "../fixtures/simulation/settings.ts";
import { simulate } from "../fixtures/simulation/simulate.ts";

const settings = readSettings({ seed: 0 });

describe.skipIf(!canRunLab)(
  "random sequences of commands and faults",
  { timeout: (settings.minutes + 20) * 60_000 },
  () => {
    it("do only what was planned, and the hints lead back to a working cluster", async ({ signal }) => {
      const report = await simulate(settings, signal);
      console.log(`${report.sequences} sequences from ${settings.seed} on`);
      console.table(report.commands);
      expect(formatViolations(report).join("\n\n")).toBe("");
    });
  },
);
