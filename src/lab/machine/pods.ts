import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { run } from "../../support/run.ts";
import { killCgroupProcesses } from "./cgroup.ts";
import { parseMountPoints } from "./mount-points.ts";

/*
 * What machined does to a machine's pods on its way down, on metal, in phases of their own (StopAllPods in Reset,
 * UnmountPodMounts in all), and in container mode does not do (Talos' v1alpha1_sequencer.go): there etcd waits seven
 * seconds for an API server that is never ended, and ten more go by in vain tries to unmount a disk with volumes on it.
 * On metal the node also gives up the VIP before its etcd is stopped. In container mode it does so at the same time, and
 * of a whole castle's members the last to be asked has no quorum left to take note of it: its etcd waits out the seven
 * seconds that such a request may take. So etcd is ended like the pods.
 */

/** The disk of a machine that its pods' volumes are mounted on. */
const DISK = "/var/";

/** Where Talos runs pods and etcd, below a machine's cgroup. */
const WORKLOADS = ["kubepods", "podruntime/etcd"] as const;

/** Stops the pods and etcd of a machine that is being reset. Anything that they still wrote would be wiped anyway. */
export async function endWorkloads(machine: string): Promise<void> {
  for (const group of WORKLOADS) await killCgroupProcesses(join(machine, group));
}

/**
 * Unmounts everything on a machine's disk, so that machined can unmount the disk itself.
 * @param init pid of the machine's init as the host counts
 * @throws CastleError command/failed, as when the machine has ended meanwhile
 */
export async function releaseVolumes(init: number): Promise<void> {
  const points = mountsOnDisk(await readFile(`/proc/${init}/mountinfo`, "utf8").catch(() => ""));
  if (points.length === 0) return;
  // Enters the pid namespace too, because umount reads /proc/self. The unmount is lazy, so remaining processes keep
  // their mounts.
  const inside = ["--target", String(init), "--mount", "--pid", "--"];
  await run("nsenter", [...inside, "umount", "-l", ...points]);
}

/** Mount points below the disk in /proc/PID/mountinfo, innermost first. */
export function mountsOnDisk(mountinfo: string): readonly string[] {
  return parseMountPoints(mountinfo)
    .filter((point) => point.startsWith(DISK))
    .toReversed();
}
