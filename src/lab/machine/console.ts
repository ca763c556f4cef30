import { statSync } from "node:fs";
import { copyFile, open, readFile, truncate, type FileHandle } from "node:fs/promises";
import { tryCall } from "../../support/try-call.ts";

/** The size at which a console is rotated. A machine keeps at most twice this much. */
const MAX_CONSOLE_BYTES = 8 * 1024 * 1024;

/** Begins each boot. */
export const BOOT_MARKER = "[castle] powered on";

export function rotatedConsolePath(path: string): string {
  return `${path}.1`;
}

/**
 * Opens the console and writes the boot marker. Append mode is required because rotation truncates the file while the
 * machine writes to it.
 */
export async function openConsole(path: string): Promise<FileHandle> {
  const file = await open(path, "a", 0o600);
  await file.writeFile(`${BOOT_MARKER} ${new Date().toISOString()}\n`);
  return file;
}

/**
 * Synchronous to avoid the thread pool: it is called several times per second for each machine.
 * @returns bytes; undefined: it cannot be read, which must not end the daemon that watches all machines
 */
export function readConsoleSize(path: string): number | undefined {
  return tryCall(() => statSync(path).size);
}

/** Rotates the console log if it exceeds `limit` bytes. Lines written during the rotation are copied too. */
export async function rotateConsole(path: string, limit = MAX_CONSOLE_BYTES): Promise<void> {
  if ((readConsoleSize(path) ?? 0) <= limit) return;
  await copyFile(path, rotatedConsolePath(path));
  await truncate(path, 0);
}

/** The machine's output since it was last powered on, as far as it is kept. */
export async function consoleSinceBoot(path: string): Promise<string> {
  return (await readBoot(path)).output;
}

/** machined logs this once per boot, when all its conditions are met. */
const READY = "machine is running and ready";

/** Whether the machine got ready since it was last powered on. */
export async function hasBeenReady(path: string): Promise<boolean> {
  const { output, isWhole } = await readBoot(path);
  // A console that was rotated belongs to a long-running machine.
  return output.includes(READY) || (!isWhole && output !== "");
}

/** The Talos controllers have stopped permanently, or the Go runtime or the kernel has terminated init. */
const FATAL_ERROR = /(?:fatal controller runtime error|^panic|^fatal error|Kernel panic - not syncing): .*/m;
/** Follows any other error that ends init. */
const GIVING_UP = "rebooting in 10 seconds";
const MAX_QUOTE_LENGTH = 1000;

/** The error in the last boot's output after which the machine cannot become ready. */
export function findFatalError(sincePowerOn: string): string | undefined {
  // A virtual machine restarts without being powered on again.
  const [output = "", previous] = sincePowerOn.split("] Linux version ").toReversed();
  const fatal = FATAL_ERROR.exec(output)?.[0];
  if (fatal !== undefined) return fatal.slice(0, MAX_QUOTE_LENGTH);
  const end = output.indexOf(GIVING_UP);
  // Its next boot may succeed, as after Talos has deleted the EFI partition while udev had it open.
  if (end === -1 || previous?.includes(GIVING_UP) === false) return undefined;
  return output
    .slice(Math.max(0, end - MAX_QUOTE_LENGTH), end)
    .split("\n")
    .slice(-4, -1)
    .join("\n");
}

async function readBoot(path: string): Promise<{ readonly output: string; readonly isWhole: boolean }> {
  const now = await readFile(path, "utf8").catch(() => "");
  const marked = afterMark(now);
  if (marked !== undefined) return { output: marked, isWhole: true };
  const earlier = await readFile(rotatedConsolePath(path), "utf8").catch(() => "");
  const begun = afterMark(earlier);
  return { output: (begun ?? earlier) + now, isWhole: begun !== undefined };
}

function afterMark(text: string): string | undefined {
  const at = text.lastIndexOf(BOOT_MARKER);
  return at === -1 ? undefined : text.slice(text.indexOf("\n", at) + 1);
}
