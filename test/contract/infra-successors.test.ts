import { expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { formatViolations } from "../fixtures/simulation/report.ts";
import { simulate } from "../fixtures/simulation/simulate.ts";

it.skipIf(!canRunLab).for([
  [
    "the advice for a lost host keeps the data on shared storage, and the plan names what is lost",
    "lost-host",
  ],
  ["no machine is touched unless Proxmox accepts its successor", "successors"],
] as const)("%s", { timeout: 20 * 60_000 }, async ([, scenario], { signal }) => {
  const report = await simulate({ seed: 0, sequences: 1, minutes: 0, scenario }, signal);
  expect(formatViolations(report).join("\n\n")).toBe("");
});
