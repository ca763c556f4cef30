import { open } from "node:fs/promises";
import { BOOT_MARKER, readConsoleSize } from "./console.ts";
import type { MachineNames } from "./names.ts";
import { endWorkloads, releaseVolumes } from "./pods.ts";

/** What machined writes when it begins a Reset. */
const RESET = /\breset sequence: \d+ phase\(s\)/;

/**
 * The last phase of Reset, Shutdown and Reboot in container mode; after it nothing can fail anymore: machined ends its
 * processes and unmounts its disks.
 */
export const LAST_PHASE = /\bphase (shutdown|reboot) \((\d+)\/\2\)/;

/** Bytes to reread, in case the last read ended in the middle of a line. */
const OVERLAP_BYTES = 64;

/** How far a machine's shutdown is. */
export interface ShutdownProgress {
  readonly resets: boolean;
  readonly inLastPhase: boolean;
}

interface Reader {
  /** Bytes of the console. */
  read: number;
  progress: ShutdownProgress;
}

const NOT_STARTED: ShutdownProgress = { resets: false, inLastPhase: false };

/** Reads machines' consoles as they grow, for signs of a shutdown, and assists it. */
export class ShutdownTracker {
  readonly #readers = new Map<string, Reader>();

  /** @param initPid of the machine, while it runs */
  async assist(
    { console, cgroup }: Pick<MachineNames, "console" | "cgroup">,
    initPid: () => Promise<number | undefined>,
  ): Promise<void> {
    const { resets, inLastPhase } = await this.readProgress(console);
    const init = resets || inLastPhase ? await initPid() : undefined;
    if (init === undefined) return;
    if (resets) await endWorkloads(cgroup);
    // A machine may end meanwhile; if this fails, the shutdown only takes longer.
    await releaseVolumes(init).catch(() => undefined);
  }

  /** This boot's output so far. */
  async readProgress(console: string): Promise<ShutdownProgress> {
    const reader = this.#readers.get(console) ?? { read: 0, progress: NOT_STARTED };
    this.#readers.set(console, reader);
    const appended = await readAppended(console, reader);
    const mark = appended.lastIndexOf(BOOT_MARKER);
    if (mark !== -1) reader.progress = NOT_STARTED;
    const output = appended.slice(Math.max(mark, 0));
    const { resets, inLastPhase } = reader.progress;
    reader.progress = {
      resets: resets || RESET.test(output),
      inLastPhase: inLastPhase || LAST_PHASE.test(output),
    };
    return reader.progress;
  }
}

async function readAppended(console: string, reader: Reader): Promise<string> {
  const size = readConsoleSize(console);
  // Most polls find no new output.
  if (size === undefined || size === reader.read) return "";
  const file = await open(console).catch(() => undefined);
  if (file === undefined) return "";
  try {
    // The console was rotated.
    if (size < reader.read) reader.read = 0;
    const from = Math.max(0, reader.read - OVERLAP_BYTES);
    const { buffer, bytesRead } = await file.read(Buffer.alloc(size - from), 0, size - from, from);
    reader.read = from + bytesRead;
    return buffer.toString("utf8", 0, bytesRead);
  } finally {
    await file.close();
  }
}
