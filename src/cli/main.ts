import { setMaxListeners } from "node:events";
import { appendFileSync, fstatSync, realpathSync } from "node:fs";
import { isCi } from "../support/ci.ts";
import { dropUnsearchableFolders } from "../support/search-path.ts";
import { app, runWords } from "./app.ts";
import { chooseColor, type ColorChoice, createFileFlagAdder } from "./command-line.ts";
import { COMPLETE_COMMAND, completeWords } from "./completion.ts";
import type { CastleProcess, CommandLine } from "./context.ts";
import { SHOW_CURSOR } from "./progress/terminal.ts";
import { rewriteWords } from "./rewrite-words.ts";
import { handleSignals } from "./signals.ts";
import { addEnvironmentFlags } from "./environment-flags.ts";

/** Runs a command line and sets the exit code. Only this function uses the real process. */
export async function main(process: NodeJS.Process): Promise<void> {
  // Every wait for every node listens to a signal: there are many of them, and Node would call that a leak.
  setMaxListeners(0);
  dropUnsearchableFolders(process.env);
  const signals = handleSignals(process);
  // Restores the cursor, however castle ends.
  if (isTerminal(process.stderr)) process.once("exit", () => process.stderr.write(SHOW_CURSOR));
  const { argv, color } = chooseColor(process.argv.slice(2), process.env);
  const rewritten = await rewriteWords(app.root, argv, process.cwd());
  const { words, notice, refusal } = addEnvironmentFlags(app.root, rewritten, process.env);
  const context: CommandLine = {
    process: wrapProcess(process, color),
    cwd: process.cwd(),
    env: process.env,
    interactive: isTerminal(process.stderr) && process.env["CI"] === undefined,
    isLogged: isCi(process.env) || (!isTerminal(process.stderr) && isSameFile(1, 2)),
    color: color === "auto" && isTerminal(process.stderr),
    ...signals,
    now: () => new Date(),
    addFileFlag: createFileFlagAdder(app.root, words),
    recordDocument: createRecorder(process.env["CASTLE_TEST_DOCUMENTS"]),
    executable: realpathSync(process.argv[1] ?? ""),
    node: process.execPath,
    args: words,
    uid: process.getuid?.() ?? -1,
  };
  if (argv[0] === COMPLETE_COMMAND) {
    process.stdout.write(await completeWords(app, argv.slice(1), context));
    return;
  }
  if (notice !== undefined) process.stderr.write(`${notice}\n`);
  await runWords(context, words, refusal);
  // stricli's own exit codes are negative, as for a command that cannot be loaded.
  if (Number(process.exitCode) < 0) process.exitCode = 1;
}

/** Node's types say that it is always true, but it is missing for files and pipes. */
function isTerminal({ isTTY }: { readonly isTTY?: boolean }): boolean {
  return isTTY === true;
}

function isSameFile(...descriptors: readonly number[]): boolean {
  return new Set(descriptors.map((fd) => fstatSync(fd)).map(({ dev, ino }) => `${dev}:${ino}`)).size === 1;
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
