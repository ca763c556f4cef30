import { CastleError } from "../../support/errors/castle-error.ts";
import { type ProgramCall, runProgram } from "../../support/program.ts";

export interface GitResult {
  /** Undefined if a signal ended Git. */
  readonly exitCode: number | undefined;
  /** It was stopped at the timeout. */
  readonly late: boolean;
  readonly stdout: Buffer;
  readonly stderr: string;
}

interface GitProcess extends ProgramCall {
  /** KEY=VALUE, as for `git -c`. */
  readonly settings: readonly string[];
}

/** Before version 2.35.1, Git takes `core.fsmonitor=false` for the name of a program. */
const SETTINGS = ["core.fsmonitor=", "core.hooksPath=/dev/null"];
/** castle parses Git's messages, and needs the objects that a remote has, without local replacements. */
const ENVIRONMENT = { LC_ALL: "C", GIT_NO_REPLACE_OBJECTS: "1" };

/**
 * Runs Git without the user's hooks, and returns its output for any exit code.
 * @throws CastleError command/missing, command/interrupted
 */
export async function spawnGit(
  args: readonly string[],
  { settings, env, ...call }: GitProcess,
): Promise<GitResult> {
  const options = [...SETTINGS, ...settings].flatMap((setting) => ["-c", setting]);
  const result = await runProgram("git", [...options, ...args], { ...call, env: { ...env, ...ENVIRONMENT } });
  if (result === undefined) {
    throw new CastleError("command/missing", {
      message: "git is not installed or not on PATH",
      hint: "install git, then run the command again",
    });
  }
  const { exitCode, stopped, stdout, stderr } = result;
  if (stopped === "interrupted" && exitCode !== 0)
    throw new CastleError("command/interrupted", { message: "git was interrupted" });
  return {
    exitCode,
    late: stopped === "late",
    stdout,
    stderr: stderr.toString("utf8"),
  };
}
