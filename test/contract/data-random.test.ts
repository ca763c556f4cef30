import { expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { FIRST_DATA_SEED, FIRST_LONGHORN_SEED, formatViolations } from "../fixtures/simulation/report.ts";
import { readSettings } from "../fixtures/simulation/settings.ts";
import { simulate } from "../fixtures/simulation/simulate.ts";

/** A sample for CI. more-sequences.test.ts has one for each kind of event with which a sequence can start. */
const folders = readSettings({ seed: FIRST_DATA_SEED, sequences: 6 });
const longhorn = readSettings({ seed: FIRST_LONGHORN_SEED, sequences: 3 });

// A replay gives both the same seed.
it.skipIf(!canRunLab).for(folders.seed === longhorn.seed ? [folders] : [folders, longhorn])(
  "in random sequences from $seed on, promised data returns, and no other data is lost without a plan",
  { timeout: (folders.minutes + 20) * 60_000 },
  async (settings, { signal }) => {
    const report = await simulate(settings, signal);
    console.log(`${report.sequences} sequences from ${settings.seed} on`);
    console.table(report.commands);
    expect(formatViolations(report).join("\n\n")).toBe("");
  },
);
