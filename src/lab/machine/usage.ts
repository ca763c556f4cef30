import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { CGROUP_ROOT, cgroupChildren } from "./cgroup.ts";
import { labCgroup } from "./names.ts";

export interface MachineUsage {
  /** Bytes of memory, excluding reclaimable file cache. */
  readonly memory: number;
  /** Seconds of processor time since the machine's start. */
  readonly processorTime: number;
}

/** Memory of each running machine of a lab. */
export async function readMemoryUsage(
  lab: string,
  root?: string,
): Promise<readonly { readonly vmid: number; readonly memory: number }[]> {
  const group = labCgroup(lab);
  const machines = (await cgroupChildren(group, root)).filter((name) => /^\d+$/.test(name));
  return Promise.all(
    machines.map(async (name) => {
      const { memory } = await readUsage(`${group}/${name}`, root);
      return { vmid: Number(name), memory };
    }),
  );
}

/** The cgroup counters of a machine; none if it is off. */
export async function readUsage(cgroup: string, root = CGROUP_ROOT): Promise<MachineUsage> {
  const read = (hierarchy: string, file: string) =>
    readFile(join(root, hierarchy, cgroup, file), "utf8").catch(() => undefined);
  const [memory, processorTime] = await Promise.all([readMemory(read), readProcessorTime(read)]);
  return { memory, processorTime };
}

/** @param hierarchy a controller's name in version 1, and "" for the one tree of version 2 */
type CounterReader = (hierarchy: string, file: string) => Promise<string | undefined>;

async function readMemory(read: CounterReader): Promise<number> {
  const v1 = await read("memory", "memory.usage_in_bytes");
  const used = v1 ?? (await read("", "memory.current"));
  const [hierarchy, cache] = v1 === undefined ? ["", "inactive_file"] : ["memory", "total_inactive_file"];
  return Math.max(0, Number(used ?? 0) - findCounter(await read(hierarchy, "memory.stat"), cache));
}

/** Nanoseconds in version 1, microseconds in version 2. */
async function readProcessorTime(read: CounterReader): Promise<number> {
  const v1 = await read("cpuacct", "cpuacct.usage");
  return v1 === undefined ? findCounter(await read("", "cpu.stat"), "usage_usec") / 1e6 : Number(v1) / 1e9;
}

function findCounter(stat: string | undefined, key: string): number {
  return Number(new RegExp(`^${key} (\\d+)$`, "m").exec(stat ?? "")?.[1] ?? 0);
}
