import { closeSync, fstatSync, openSync } from "node:fs";
import { isatty } from "node:tty";
import type { CommandLine } from "./context.ts";

const INTERRUPTED_EXIT_CODE = 130;

/** Turns signals into an interruption, and keeps a closed terminal or pipe from ending the cleanup that follows. */
export function handleSignals(process: NodeJS.Process): Pick<CommandLine, "signal" | "terminated"> {
  const [interruption, termination] = [new AbortController(), new AbortController()];
  const interrupt = () => {
    if (interruption.signal.aborted) process.exit(INTERRUPTED_EXIT_CODE);
    interruption.abort();
  };
  const isDetached = isUnderNohup();
  // Never exits at once, because both the shell and the kernel send SIGHUP.
  const hangUp = () => {
    if (isDetached) return;
    interruption.abort();
    termination.abort();
  };
  process.on("SIGINT", interrupt);
  process.on("SIGTERM", interrupt);
  process.once("SIGTERM", () => termination.abort());
  process.on("SIGHUP", hangUp);
  process.stdout.on("error", (error: NodeJS.ErrnoException) => {
    if (interruption.signal.aborted) return;
    if (error.code === "EPIPE") process.exit(0);
    if (error.code !== "EIO") throw error;
    hangUp();
  });
  process.stderr.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code !== "EPIPE" && error.code !== "EIO") throw error;
  });
  // Node.js aborts at its exit, and may dump core, if it cannot restore the settings of a terminal that has gone.
  const terminals = [0, 1, 2].filter(isatty);
  process.once("exit", () => {
    for (const fd of terminals) if (!isatty(fd)) closeSync(fd);
  });
  return { signal: interruption.signal, terminated: termination.signal };
}

/**
 * Node.js resets an ignored SIGHUP when it starts, so nohup shows only in its redirections: the command was started
 * from a terminal, but both of its outputs are files.
 */
function isUnderNohup(): boolean {
  try {
    if (![1, 2].every(isFile)) return false;
    closeSync(openSync("/dev/tty", "r"));
    return true;
  } catch {
    return false;
  }
}

/** Also /dev/null, but no pipe. */
function isFile(fd: number): boolean {
  const stats = fstatSync(fd);
  return stats.isFile() || (stats.isCharacterDevice() && !isatty(fd));
}
