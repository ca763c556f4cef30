import { readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { pid as ownPid } from "node:process";
import { CastleError } from "../../support/errors/castle-error.ts";
import { poll } from "../../support/poll.ts";
import { identify, sendSignal } from "../../support/process-identity.ts";
import { run } from "../../support/run.ts";
import { findLabLeftovers, type Leftover } from "./lab-leftovers.ts";
import { cgroupProcesses, removeCgroup, removeSharedCgroup, weighSharedCgroup } from "./cgroup.ts";
import { labCgroup, machinesFolder, runFolder, SHARED_CGROUP } from "./names.ts";

export interface SweepScope {
  readonly lab: string;
  /** The folder that holds one state folder for each lab. */
  readonly states: string;
  /** "keep": keeps disks and consoles, and removes only what a host restart would. */
  readonly state: "keep" | "remove";
}

/**
 * Removes a lab's leftovers from this host, including running machines. Can be repeated after a kill. As in a
 * power-off, links are removed before processes. @returns the leftovers found
 * @throws CastleError machine/will-not-die
 */
export async function sweep(scope: SweepScope): Promise<readonly Leftover[]> {
  const { lab, states } = scope;
  const found = await findLabLeftovers({ lab, states });
  for (const left of found) {
    if (left.kind === "veth") {
      // Both ends of a veth pair are listed, and deleting one deletes the other.
      await run("ip", ["-n", left.namespace, "link", "delete", left.name], { accept: [1, 255] });
    }
  }
  await poll(async () => ((await endProcesses(scope)) ? true : undefined), {
    interval: 20,
    timeout: 20_000,
    onTimeout: () =>
      new CastleError("machine/will-not-die", {
        message: `Processes of lab ${lab} are still running 20 s after SIGKILL`,
        hint: `inspect /sys/fs/cgroup/*/castle/${lab}, or run castle lab down --keep-disks`,
      }),
  });
  await removeSharedCgroup(SHARED_CGROUP);
  await weighSharedCgroup(SHARED_CGROUP);
  for (const left of found) {
    if (left.kind === "namespace") await run("ip", ["netns", "delete", left.name], { accept: [1] });
  }
  // Deepest first, because mounts may be nested.
  const mounts = found.flatMap((left) => (left.kind === "mount" ? [left.path] : []));
  for (const path of mounts.sort().reverse()) await run("umount", ["-l", path], { accept: [1, 32] });
  await rm(runFolder(lab), { recursive: true, force: true });
  const home = join(states, lab);
  if (scope.state === "remove") await rm(home, { recursive: true, force: true });
  else await removeBootFiles(home);
  return found;
}

/** Kills by pid and start time. @returns true when none is left and the cgroups are gone */
async function endProcesses({ lab, states }: SweepScope): Promise<boolean> {
  const group = labCgroup(lab);
  const found = await findLabLeftovers({ lab, states });
  const listed = found.flatMap((left) => (left.kind === "process" ? [left] : []));
  const pids = (await cgroupProcesses(group)).filter((pid) => pid !== ownPid);
  const grouped = await Promise.all(pids.map(identify));
  const all = [...listed, ...grouped.filter((process) => process !== undefined)];
  await Promise.all(all.map((process) => sendSignal(process, "SIGKILL")));
  return all.length === 0 && (await removeCgroup(group));
}

async function removeBootFiles(state: string): Promise<void> {
  const machines = await readdir(machinesFolder(state)).catch(() => []);
  for (const machine of machines) {
    for (const entry of ["powered-on", "pulling-plug", "boot"]) {
      await rm(join(machinesFolder(state), machine, entry), { recursive: true, force: true });
    }
  }
}
