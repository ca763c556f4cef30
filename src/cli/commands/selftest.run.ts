import { runSelfTest } from "../../features/selftest/run-selftest.ts";
import type { RunCommand } from "../../features/selftest/test-cluster.ts";
import { known } from "../../spec/known.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { formatElapsed } from "../../support/format.ts";
import type { StepEvent } from "../../support/journal/step.ts";
import type { Context } from "../context.ts";
import { createResult } from "../create-result.ts";
import { createCommand } from "../output.ts";
import { formatTable } from "../table.ts";
import type { SelfTestFlags } from "./selftest.ts";

const LEFT =
  "The test cluster may still exist. Once the cause is corrected, castle selftest removes it first.";

export const testCastle = createCommand(async (context, flags: SelfTestFlags) => {
  const { castle, steps, error, report } = await runSelfTest(context, flags, createRunner(context));
  const base = { kind: "SelfTest", isVerbatim: true } as const;
  if (flags.dryRun)
    return createResult({
      ...base,
      data: { castle, steps, dryRun: true },
      text: `This would test castle with the cluster ${castle}`,
    });
  const failure = error && { code: error.code, message: error.message, hint: error.hint };
  const rows = steps.map(({ name, result, seconds, note = "" }) =>
    result === "skipped"
      ? [name, result, "", note]
      : [name, result, formatElapsed(seconds * 1000), result === "passed" ? note : ""],
  );
  const next = report === undefined ? "To write a bug report, repeat the command with --report FILE" : [];
  const lines = [
    formatTable([["STEP", "RESULT", "TIME", "NOTE"], ...rows]),
    steps.flatMap(({ name, result, note }) => (result === "failed" ? `✗ ${name}: ${note}` : [])),
    failure?.hint === undefined ? [] : `  → ${failure.hint}`,
    steps.at(-1)?.result === "failed" ? LEFT : [],
    failure === undefined ? [] : next,
    report === undefined ? [] : `Wrote ${report}. Nothing was sent. Read it before you share it.`,
  ];
  const data = { castle, steps, error: failure, report };
  return createResult({ ...base, data, text: lines.flat().join("\n"), exit: failure === undefined ? 0 : 1 });
});

function createRunner(outer: Context): RunCommand {
  return async ({ cwd, env, signal, report }, words, accepted) => {
    let [output, warning] = ["", ""];
    const stdout = { write: (text: string) => (output += text) };
    const process = { stdin: outer.process.stdin, stdout, stderr: { write: () => {} }, exitCode: 0 };
    // A warning would be taken for one about the real cluster.
    const parentReport = (event: StepEvent) =>
      event.type === "warning" ? (warning = `: ${event.message}`) : report(event);
    const own = {
      cwd,
      env,
      signal,
      process,
      parentReport,
      args: words,
      interactive: false,
      addFileFlag: String,
    };
    await known(outer.runWords)({ ...outer, ...own }, [...words, "-o", "json"]);
    const document: Partial<CastleError> & { readonly kind: string } = JSON.parse(output);
    if (document.kind !== "Error" && [0, accepted].includes(process.exitCode)) return document;
    const {
      code = "command/unexpected",
      message = `castle ${words[0]} exited with ${process.exitCode}${warning}`,
    } = document;
    throw new CastleError(code, { message, ...(document.hint !== undefined && { hint: document.hint }) });
  };
}
