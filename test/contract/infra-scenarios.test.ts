import { expect, it } from "vitest";
import { canRunLab } from "../fixtures/parts.ts";
import { formatViolations } from "../fixtures/simulation/report.ts";
import { simulate } from "../fixtures/simulation/simulate.ts";

it.skipIf(!canRunLab).for([
  ["every command and its dry run refuse a token that lacks a privilege before any change", "no-privileges"],
  ["without a quorum in Proxmox, stop shuts everything down, and the other commands refuse", "no-quorum"],
  ["high availability neither restarts a node that is being deleted, nor keeps one off", "high-availability"],
  [
    "a changed variable replaces the value in a script, and after a question on a terminal",
    "changed-variable",
  ],
] as const)("%s", { timeout: 20 * 60_000 }, async ([, scenario], { signal }) => {
  const report = await simulate({ seed: 0, sequences: 1, minutes: 0, scenario }, signal);
  expect(formatViolations(report).join("\n\n")).toBe("");
  expect(report.sequences).toBe(1);
});
