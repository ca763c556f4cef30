import type { CastleNode } from "../../spec/castle.ts";
import { isContainer } from "../../spec/driver.ts";
import { tryPoll } from "../../support/poll.ts";
import type { CastleRun } from "./castle-run.ts";
import { PowerControl } from "./power-control.ts";

/** Milliseconds for which a machine may have its address without serving Talos' API. */
const HANG_TIMEOUT_MS = 90_000;
const MAX_POWER_CYCLES = 2;
/** Consecutive probes without an answer that show a reboot. A single one may have been lost. */
const REBOOT_PROBES = 2;

export interface BootWatch {
  readonly run: Pick<CastleRun, "castle" | "infrastructure" | "report" | "signal">;
  readonly node: CastleNode;
  /** Why the machine is known to be empty. Undefined: it is not, or not yet. */
  readonly readOrigin: () => "created" | "wiped" | undefined;
  /** Whether the last query of Talos' API got no answer. */
  readonly isUnreachable: () => boolean;
  /** Milliseconds between probes; 500 by default. */
  readonly interval?: number;
}

/**
 * Power-cycles an empty virtual machine that hangs while `wait` runs. Two readers of the cloud-init drive can deadlock
 * in Talos, which then has its address but never enters maintenance mode.
 */
export async function withBootWatchdog<T>(watch: BootWatch, wait: () => Promise<T>): Promise<T> {
  const ended = new AbortController();
  const signal = AbortSignal.any([watch.run.signal, ended.signal]);
  const watching = watchBoot(watch, signal).catch((error: unknown) => {
    if (signal.aborted) return;
    const reason = error instanceof Error ? error.message : String(error);
    watch.run.report({
      type: "warning",
      message: `Cannot restart ${watch.node.name} if it hangs: ${reason}`,
    });
  });
  try {
    return await wait();
  } finally {
    ended.abort();
    await watching;
  }
}

async function watchBoot(
  { run, node, readOrigin, isUnreachable, interval = 500 }: BootWatch,
  signal: AbortSignal,
): Promise<void> {
  const { castle, infrastructure, report } = run;
  if (isContainer(castle, node) || (await infrastructure.provider(node)).power === undefined) return;
  const power = new PowerControl(run);
  let [cycles, missed, hasRebooted] = [0, 0, false];
  let since: number | undefined;
  const check = async () => {
    const origin = readOrigin();
    if (origin === undefined || !isUnreachable()) {
      [since, missed, hasRebooted] = [undefined, 0, false];
      return undefined;
    }
    missed = (await infrastructure.occupant(node.address)) === undefined ? missed + 1 : 0;
    if (missed >= REBOOT_PROBES) [since, hasRebooted] = [undefined, true];
    // Talos also stops its API before it wipes, so a wipe looks like the hang until the address has been gone.
    if (missed > 0 || (origin === "wiped" && !hasRebooted)) return undefined;
    since ??= performance.now();
    if (performance.now() - since < HANG_TIMEOUT_MS || signal.aborted) return undefined;
    report({
      type: "warning",
      message: `${node.name} has had its address for ${HANG_TIMEOUT_MS / 1000} s without entering maintenance mode. Power-cycling the machine`,
    });
    await power.off(node, { askGuest: () => Promise.resolve(), timeout: 0 });
    await power.on(node);
    since = undefined;
    return ++cycles === MAX_POWER_CYCLES || undefined;
  };
  await tryPoll(check, { interval, timeout: Infinity, signal });
}
