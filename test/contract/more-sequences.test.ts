import { expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { FIRST_DATA_SEED, FIRST_LONGHORN_SEED, formatViolations } from "../fixtures/simulation/report.ts";
import { readSettings } from "../fixtures/simulation/settings.ts";
import { simulate } from "../fixtures/simulation/simulate.ts";

/** After the seeds of sequences.test.ts and data-random.test.ts. */
const OFFSET = 500;

it
  .skipIf(!canRunLab)
  .for([
    readSettings({ seed: OFFSET }),
    readSettings({ seed: FIRST_DATA_SEED + OFFSET, sequences: 13 }),
    readSettings({ seed: FIRST_LONGHORN_SEED + OFFSET, sequences: 8 }),
  ])("the random sequences from $seed on violate no rule", async (settings, { signal }) => {
  expect(formatViolations(await simulate(settings, signal)).join("\n\n")).toBe("");
});
