import { setMaxListeners } from "node:events";
import { appendFileSync, realpathSync } from "node:fs";
import { run } from "@stricli/core";
import { CastleError } from "../support/errors/castle-error.ts";
import { app } from "./app.ts";
import { chooseColor, type ColorChoice, createFileFlagAdder, splitWords } from "./command-line.ts";
import { COMPLETE_COMMAND, completeWords } from "./completion.ts";
import type { CastleProcess, CommandLine } from "./context.ts";
import { SHOW_CURSOR } from "./progress/terminal.ts";
import { handleSignals } from "./signals.ts";
import { addEnvironmentFlags } from "./environment-flags.ts";

const USAGE_EXIT_CODE = 2;

/** Runs a command line and sets the exit code. Only this function uses the real process. */
export async function main(process: NodeJS.Process): Promise<void> {
  // Every wait for every node listens to a signal: there are many of them, and Node would call that a leak.
  setMaxListeners(0);
  const signals = handleSignals(process);
  // Restores the cursor, however castle ends.
  if (isTerminal(process.stderr)) process.once("exit", () => process.stderr.write(SHOW_CURSOR));
  const { argv, color } = chooseColor(process.argv.slice(2), process.env);
  const { words, notice, refusal } = addEnvironmentFlags(app.root, argv, process.env);
  const context: CommandLine = {
    process: wrapProcess(process, color),
    cwd: process.cwd(),
    env: process.env,
    interactive: isTerminal(process.stderr) && process.env["CI"] === undefined,
    color: color === "auto" && isTerminal(process.stderr),
    ...signals,
    now: () => new Date(),
    addFileFlag: createFileFlagAdder(app.root, words),
    recordDocument: createRecorder(process.env["CASTLE_TEST_DOCUMENTS"]),
    executable: realpathSync(process.argv[1] ?? ""),
    node: process.execPath,
    uid: process.getuid?.() ?? -1,
  };
  if (argv[0] === COMPLETE_COMMAND) {
    process.stdout.write(await completeWords(app, argv.slice(1), context));
    return;
  }
  if (refusal !== undefined) {
    const { printError } = await import("./output.ts");
    return printError(context, wantsJson(words) ? "json" : "text", refusal);
  }
  if (notice !== undefined) process.stderr.write(`${notice}\n`);
  await run(app, words, context);
  // stricli's own exit codes are negative; all of them mean a wrong command line.
  if (typeof process.exitCode === "number" && process.exitCode < 0) {
    process.exitCode = USAGE_EXIT_CODE;
    if (wantsJson(words)) await printUsageError(context);
  }
}

/** Node's types say that it is always true, but it is missing for files and pipes. */
function isTerminal({ isTTY }: { readonly isTTY?: boolean }): boolean {
  return isTTY === true;
}

function wantsJson(argv: readonly string[]): boolean {
  const { own } = splitWords(argv);
  return /(^| )(-o|--output)[ =]json( |$)/.test(own.join(" "));
}

/** stricli prints the error as text only, so readers of JSON get this document. */
async function printUsageError(context: CommandLine): Promise<void> {
  const { printError } = await import("./output.ts");
  const message = "Unknown command or flag; see standard error";
  printError(context, "json", new CastleError("command/usage", { message, hint: "castle --help" }));
}

/** Appends each document to the file that test/setup/check-documents.ts reads. */
function createRecorder(file = ""): CommandLine["recordDocument"] {
  if (file === "") return undefined;
  return (json) => {
    try {
      appendFileSync(file, `${json}\n`, { mode: 0o600 });
    } catch {
      // The command has done its work, and must still print its result.
    }
  };
}

/** Wraps the real process, so that its exit code cannot be set to undefined. */
function wrapProcess(process: NodeJS.Process, color: ColorChoice): CastleProcess {
  const { stdout, stderr, stdin } = process;
  return {
    // Turns off colors in stricli's own output.
    env: color === "never" ? { STRICLI_NO_COLOR: "1" } : {},
    stdout,
    stderr,
    stdin,
    get exitCode() {
      return process.exitCode ?? null;
    },
    set exitCode(code: number | string | null) {
      process.exitCode = code ?? 0;
    },
  };
}
