import { env as ownEnvironment } from "node:process";
import { mapValues } from "es-toolkit";
import { CastleError } from "./errors/castle-error.ts";
import { FREE_DISK } from "./disk-full.ts";
import { type ProgramResult, runProgram } from "./program.ts";
import { Secret } from "./secret.ts";

/** Milliseconds that a program has by default. */
const DEFAULT_TIMEOUT_MS = 60_000;

export interface RunOptions {
  readonly cwd?: string;
  /** Added to the caller's environment; a Secret is revealed to the child only. */
  readonly env?: Readonly<Record<string, string | Secret>>;
  /** The name in error messages if the arguments may contain secrets. Defaults to the full command line. */
  readonly title?: string;
  /** Standard input. The place for secrets: argv is world-readable. */
  readonly input?: string | Uint8Array;
  readonly signal?: AbortSignal | undefined;
  /** Milliseconds; 60 000 by default. */
  readonly timeout?: number;
  /** Exit codes that are an answer rather than a failure; 0 always is. */
  readonly accept?: readonly number[];
  /** Picks the cause of a failure from the program's output. Defaults to its last lines. */
  readonly explain?: (output: string) => string;
}

export interface RunResult {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Runs a program to its end and returns its output.
 * @throws CastleError command/missing, command/failed, command/disk-full, command/timed-out, command/interrupted
 */
export async function run(
  file: string,
  args: readonly string[],
  options: RunOptions = {},
): Promise<RunResult> {
  const secrets = Object.values(options.env ?? {}).filter((value) => value instanceof Secret);
  const redact = (text: string) =>
    secrets.reduce((redacted, secret) => redacted.replaceAll(secret.reveal(), String(secret)), text);
  const env = mapValues({ ...ownEnvironment, ...options.env }, (value) =>
    value instanceof Secret ? value.reveal() : (value ?? ""),
  );
  const { cwd, input, signal, timeout = DEFAULT_TIMEOUT_MS } = options;
  const command = options.title ?? redact([file, ...args].join(" "));
  const end = await runProgram(file, args, { env, cwd, input, timeout, signal });
  if (end === undefined) {
    throw new CastleError("command/missing", {
      message: `${file} is not installed or not on PATH`,
      details: { command },
    });
  }
  const { exitCode } = end;
  const [stdout, stderr] = [decodeOutput(end.stdout), decodeOutput(end.stderr)];
  if (exitCode === 0 || (exitCode !== undefined && options.accept?.includes(exitCode) === true)) {
    return { exitCode, stdout, stderr };
  }
  throw commandError(end, {
    command,
    output: redact((options.explain ?? lastLines)(stderr === "" ? stdout : stderr)),
    diskFull: DISK_FULL.test(stderr),
    timeout,
  });
}

/** Without the last line feed. */
function decodeOutput(output: Buffer): string {
  return output.toString("utf8").replace(/\r?\n$/, "");
}

interface FailedCommand {
  readonly command: string;
  /** The program's last lines. */
  readonly output: string;
  readonly diskFull: boolean;
  readonly timeout: number;
}

/** The wording of libc and Go. */
const DISK_FULL = /no space left on device|disk quota exceeded/i;

function commandError(
  { exitCode, endedBy, stopped }: ProgramResult,
  { command, output, diskFull, timeout }: FailedCommand,
): CastleError {
  const details = { command, exitCode, signal: endedBy };
  if (stopped === "interrupted") {
    return new CastleError("command/interrupted", { message: `${command} was interrupted`, details });
  }
  if (stopped === "late") {
    const message = `${command} did not finish in ${timeout} ms: ${output}`;
    return new CastleError("command/timed-out", { message, details });
  }
  if (diskFull) {
    const message = `${command} ran out of disk space: ${output}`;
    return new CastleError("command/disk-full", { message, hint: FREE_DISK, details });
  }
  const how = exitCode === undefined ? `was killed by ${endedBy}` : `failed with exit code ${exitCode}`;
  return new CastleError("command/failed", { message: `${command} ${how}: ${output}`, details });
}

function lastLines(text: string): string {
  return text.trimEnd().split("\n").slice(-8).join("\n");
}
