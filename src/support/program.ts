import { spawn } from "node:child_process";
import { kill } from "node:process";
import type { Readable } from "node:stream";

export interface ProgramCall {
  /** The complete environment; castle's own by default. */
  readonly env?: Readonly<Record<string, string>> | undefined;
  readonly cwd?: string | undefined;
  readonly input?: string | Uint8Array | undefined;
  /** Milliseconds. */
  readonly timeout: number;
  readonly signal?: AbortSignal | undefined;
}

export interface ProgramResult {
  /** Undefined if it was ended by a signal. */
  readonly exitCode: number | undefined;
  readonly endedBy: string | undefined;
  /** Why castle stopped it; undefined if it exited on its own. */
  readonly stopped: "late" | "interrupted" | undefined;
  readonly stdout: Buffer;
  readonly stderr: Buffer;
}

/** The grace period before a program is killed. */
const KILL_DELAY_MS = 2_000;

/**
 * Runs a program to completion. On timeout it is killed with its children: Git's helpers keep running, and hold its
 * pipes open, for as long as a server does not respond.
 * @returns undefined: there is no such program
 */
export function runProgram(
  file: string,
  args: readonly string[],
  { env, cwd, input, timeout, signal }: ProgramCall,
): Promise<ProgramResult | undefined> {
  return new Promise((resolve, reject) => {
    let stopped: ProgramResult["stopped"];
    // A separate process group, so that it can be killed as a whole.
    const child = spawn(file, args, {
      detached: true,
      stdio: [input === undefined ? "ignore" : "pipe", "pipe", "pipe"],
      env,
      cwd,
    });
    const [stdout, stderr] = [collectOutput(child.stdout), collectOutput(child.stderr)];
    let grace: NodeJS.Timeout | undefined;
    const end = (why: "late" | "interrupted") => {
      if (stopped !== undefined || child.pid === undefined) return;
      const group = -child.pid;
      stopped = why;
      tryKill(group, "SIGTERM");
      grace = setTimeout(() => {
        tryKill(group, "SIGKILL");
        // A process that left the group may still hold its pipes.
        child.stdout?.destroy();
        child.stderr?.destroy();
      }, KILL_DELAY_MS);
    };
    const deadline = setTimeout(() => end("late"), timeout);
    const interrupt = () => end("interrupted");
    if (signal?.aborted === true) interrupt();
    signal?.addEventListener("abort", interrupt, { once: true });
    const cleanUp = () => {
      clearTimeout(deadline);
      clearTimeout(grace);
      signal?.removeEventListener("abort", interrupt);
    };
    child.once("error", (error: NodeJS.ErrnoException) => {
      cleanUp();
      if (error.code === "ENOENT") resolve(undefined);
      else reject(error);
    });
    child.once("close", (exitCode, endedBy) => {
      cleanUp();
      resolve({
        exitCode: exitCode ?? undefined,
        endedBy: endedBy ?? undefined,
        stopped,
        stdout: Buffer.concat(stdout),
        stderr: Buffer.concat(stderr),
      });
    });
    // The program may exit without reading all its input.
    child.stdin?.on("error", () => undefined);
    child.stdin?.end(input);
  });
}

function collectOutput(stream: Readable | null): Buffer[] {
  const chunks: Buffer[] = [];
  stream?.on("data", (chunk: Buffer) => chunks.push(chunk));
  return chunks;
}

/** @param target a process, or a group if it is negative */
export function tryKill(target: number, name: NodeJS.Signals): void {
  try {
    kill(target, name);
  } catch {
    // The process has already exited.
  }
}
