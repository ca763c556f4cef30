import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { kill } from "node:process";
import { z } from "zod";
import { poll, tryPoll } from "./poll.ts";
import { run } from "./run.ts";
import { tryCall } from "./try-call.ts";

/** Pids are reused, so a process is identified by its pid, start time and boot. */
export const processIdentityShape = z.object({
  /** In a container, castle itself can be 1. */
  pid: z.int().min(1),
  /** Clock ticks after the boot, field 22 of /proc/PID/stat; where there is no /proc, what `ps` calls lstart. */
  started: z.string(),
  /** Id of the host's boot; empty where there is no /proc. */
  boot: z.string(),
});
export type ProcessIdentity = z.infer<typeof processIdentityShape>;

/** Undefined if there is no such process, or only its zombie. */
export async function identify(pid: number): Promise<ProcessIdentity | undefined> {
  const boot = await bootId();
  if (boot === "") return identifyByPs(pid);
  const stat = readProcessStat(pid);
  const started = stat === undefined ? undefined : parseStartTime(stat);
  return started === undefined ? undefined : { pid, started, boot };
}

/**
 * Synchronous: the file is in memory, watchers read it often, and four thread pool round trips cost more than the read.
 */
function readProcessStat(pid: number): string | undefined {
  return tryCall(() => readFileSync(`/proc/${pid}/stat`, "latin1"));
}

/**
 * Start time of a living process; undefined for a zombie.
 * @param stat content of /proc/PID/stat; the name in parentheses may itself hold blanks and parentheses
 */
export function parseStartTime(stat: string): string | undefined {
  // Fields are counted from 1; after the name come the state (3) and the parent (4, here index 0).
  const [state, ...fields] = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return state === "Z" || state === "X" ? undefined : fields[18];
}

export async function isAlive(identity: ProcessIdentity): Promise<boolean> {
  const now = await identify(identity.pid);
  return now !== undefined && now.started === identity.started && now.boot === identity.boot;
}

/** Signals that exact process or its group. A process that has already exited is ignored. */
export async function sendSignal(
  identity: ProcessIdentity,
  name: "SIGTERM" | "SIGKILL",
  to: "process" | "group" = "process",
): Promise<void> {
  if (!(await isAlive(identity))) return;
  try {
    kill(to === "group" ? -identity.pid : identity.pid, name);
  } catch (error) {
    // It ended between the check and the signal.
    if (!(error instanceof Error && "code" in error && error.code === "ESRCH")) throw error;
  }
}

/**
 * Ends exactly that process: by SIGTERM, and after `grace` milliseconds by SIGKILL. Returns when it is gone.
 * @throws Error if it survives SIGKILL for 10 s
 */
export async function endProcess(identity: ProcessIdentity, grace = 2_000): Promise<void> {
  const gone = async () => ((await isAlive(identity)) ? undefined : true);
  const onTimeout = () => new Error(`process ${identity.pid} did not exit`);
  await sendSignal(identity, "SIGTERM");
  if (await tryPoll(gone, { interval: 10, timeout: grace })) return;
  await sendSignal(identity, "SIGKILL");
  await poll(gone, { interval: 10, timeout: 10_000, onTimeout });
}

let boot: Promise<string> | undefined;

function bootId(): Promise<string> {
  // Cached, because the boot ID cannot change.
  boot ??= readFile("/proc/sys/kernel/random/boot_id", "latin1").then(
    (text) => text.trim(),
    () => "",
  );
  return boot;
}

/** For macOS. The start time has seconds only, so a pid that is used again within its second looks the same. */
async function identifyByPs(pid: number): Promise<ProcessIdentity | undefined> {
  const { stdout } = await run("/bin/ps", ["-o", "stat=,lstart=", "-p", String(pid)], {
    accept: [1],
    // The format of lstart follows the locale.
    env: { LC_ALL: "C" },
    timeout: 10_000,
  });
  const [, state = "Z", started = ""] = /^\s*(\S+)\s+(.*)$/.exec(stdout) ?? [];
  return state.startsWith("Z") ? undefined : { pid, started: started.trim(), boot: "" };
}
