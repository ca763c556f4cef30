import { expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { FIRST_DATA_SEED, formatViolations } from "../fixtures/simulation/report.ts";
import { readSettings } from "../fixtures/simulation/settings.ts";
import { simulate } from "../fixtures/simulation/simulate.ts";

/** One for each kind of event with which a sequence can start. */
const settings = readSettings({ seed: FIRST_DATA_SEED, sequences: 13 });

it.skipIf(!canRunLab)(
  "in random sequences, promised data returns, and no other data is lost without a plan",
  { timeout: (settings.minutes + 20) * 60_000 },
  async ({ signal }) => {
    const report = await simulate(settings, signal);
    console.log(`${report.sequences} sequences from ${settings.seed} on`);
    console.table(report.commands);
    expect(formatViolations(report).join("\n\n")).toBe("");
  },
);
