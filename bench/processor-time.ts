import { readFile } from "node:fs/promises";
import { cgroupProcesses } from "../src/lab/machine/cgroup.ts";
import { labCgroup } from "../src/lab/machine/names.ts";

/** The kernel counts processor time in hundredths of a second. */
const TICKS_PER_SECOND = 100;
/** The kernel cuts a program's name to this length. */
const MAX_NAME_LENGTH = 15;

/** Seconds in user and kernel mode since the process started. */
export async function readProcessorTime(pid: number): Promise<number> {
  const fields = (await readFile(`/proc/${pid}/stat`, "utf8")).replace(/^.*\) /, "").split(" ");
  return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND;
}

/** The host's process ID of a program that runs on one of a lab's nodes. */
export async function findLabProcess(lab: string, program: string): Promise<number> {
  for (const pid of await cgroupProcesses(labCgroup(lab))) {
    // A process may have ended since it was listed.
    const name = await readFile(`/proc/${pid}/comm`, "utf8").catch(() => "");
    if (name.trim() === program.slice(0, MAX_NAME_LENGTH)) return pid;
  }
  throw new Error(`${program} is not running in the lab ${lab}`);
}
