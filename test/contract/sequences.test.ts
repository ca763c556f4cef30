import { describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { type Settings, formatViolations } from "../fixtures/simulation/report.ts";
import { simulate } from "../fixtures/simulation/simulate.ts";
import { TEST_SEED } from "../fixtures/test-seed.ts";

function readNumber(variable: string): number | undefined {
  const text = process.env[variable] || undefined;
  if (text !== undefined && !/^\d+$/.test(text))
    throw new Error(`${variable} is "${text}", not a whole number`);
  return text === undefined ? undefined : Number(text);
}

const [replayed, minutes = 0] = ["CASTLE_TEST_SEQUENCE", "CASTLE_TEST_MINUTES"].map(readNumber);
const settings: Settings =
  replayed === undefined
    ? { seed: 10_000 * TEST_SEED, minutes }
    : { seed: replayed, sequences: 1, minutes: 0, verbose: true };

describe.skipIf(!canRunLab)(
  "random sequences of commands and faults",
  { timeout: (minutes + 20) * 60_000 },
  () => {
    it("do only what was planned, and the hints lead back to a working cluster", async ({ signal }) => {
      const report = await simulate(settings, signal);
      console.log(`${report.sequences} sequences from ${settings.seed} on`);
      console.table(report.commands);
      expect(formatViolations(report).join("\n\n")).toBe("");
    });
  },
);
