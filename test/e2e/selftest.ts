import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { expect } from "vitest";
import { documents } from "../../src/cli/documents.ts";
import { findLeftoversByPrefix } from "../fixtures/lab-leftovers.ts";
import type { CastleCommand } from "./castle-command.ts";

/** Runs the self-test in a lab, and checks its comparison, its report, and that it leaves nothing. @returns its steps */
export async function runSelfTest(castle: CastleCommand) {
  const flags = ["--yes", "--install-tools", "--report", "selftest.md"];
  const { steps, castle: name } = await castle.ask(documents.SelfTest, "selftest", ...flags);
  console.log(steps.map((step) => `${step.name}: ${step.result}, ${step.seconds} s`).join("\n"));
  expect(steps.find((step) => step.name === "Compare the files")?.note).toBe("6 files match");
  expect(await findLeftoversByPrefix(name, castle.labs.states)).toEqual([]);
  const report = await readFile(join(castle.folder, "selftest.md"), "utf8");
  expect(report).toContain("| Compare the files | passed |");
  expect(report).not.toContain("192.168.1.");
  return steps;
}
