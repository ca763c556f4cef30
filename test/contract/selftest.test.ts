import { describe, expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { selectMoments } from "../fixtures/sampling.ts";
import { formatViolations } from "../fixtures/simulation/report.ts";
import { simulate } from "../fixtures/simulation/simulate.ts";

const ONCE = { seed: 0, sequences: 1, minutes: 0 };
/** More than a self-test has. The scenario ends at the first that the command does not reach. */
const MOMENTS = Array.from({ length: 500 }, (_, moment) => moment);

describe.skipIf(!canRunLab)("castle selftest", { timeout: 40 * 60_000 }, () => {
  it.for([
    ["passes, and leaves the hosts, the cluster, and its files as they were", "selftest-passes"],
    ["refuses before any change what would fail or harm another machine", "selftest-refusals"],
    ["names the step that has failed, and reports it without secrets", "selftest-failures"],
    ["removes what a killed run has left, and nothing else", "selftest-leftovers"],
  ] as const)("%s", async ([, scenario], { signal }) => {
    const report = await simulate({ ...ONCE, scenario }, signal);
    expect(formatViolations(report).join("\n\n")).toBe("");
    expect(report.sequences).toBe(1);
  });

  it("cleans up after a kill at any change", async ({ signal }) => {
    const moments = MOMENTS.filter(selectMoments());
    const report = await simulate({ ...ONCE, scenario: "selftest-kills", moments }, signal);
    expect(formatViolations(report).join("\n\n")).toBe("");
    expect(report.commands["selftest"]?.killed).toBeGreaterThan(0);
  });
});
