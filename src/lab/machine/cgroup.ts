import { existsSync, readdirSync, readFileSync } from "node:fs";
import { constants, mkdir, readdir, rmdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { tryCall } from "../../support/try-call.ts";
import { identify, sendSignal } from "../../support/process-identity.ts";

export const CGROUP_ROOT = "/sys/fs/cgroup";

/** Every folder that a cgroup has: one on a version 2 host, one in each hierarchy on a version 1 host. */
export async function cgroupFolders(cgroup: string, root = CGROUP_ROOT): Promise<readonly string[]> {
  const hierarchies = await readdir(root, { withFileTypes: true }).catch(() => []);
  const candidates = [
    join(root, cgroup),
    // `unified` and the named hierarchies are folders too; links like cpu,cpuacct lead to the same place.
    ...hierarchies.filter((entry) => entry.isDirectory()).map((entry) => join(root, entry.name, cgroup)),
  ];
  const listed = await Promise.all(candidates.map((folder) => readdir(folder).catch(() => undefined)));
  return candidates.filter((_, index) => listed[index] !== undefined);
}

/** Names of the groups right below a group, over all hierarchies. */
export async function cgroupChildren(cgroup: string, root = CGROUP_ROOT): Promise<readonly string[]> {
  return [...new Set((await cgroupFolders(cgroup, root)).flatMap(subfolders))].sort();
}

/** Pids in the group and in all groups below it. */
export async function cgroupProcesses(cgroup: string, root = CGROUP_ROOT): Promise<readonly number[]> {
  return [...new Set((await cgroupFolders(cgroup, root)).flatMap(processesBelow))];
}

/** Kills the processes in the group and in all groups below it. */
export async function killCgroupProcesses(cgroup: string): Promise<void> {
  for (const found of await Promise.all((await cgroupProcesses(cgroup)).map(identify)))
    if (found !== undefined) await sendSignal(found, "SIGKILL");
}

/** Synchronous: a lab on cgroup v1 has hundreds of groups, and the kernel serves them from memory. */
function processesBelow(folder: string): number[] {
  return [...readPids(folder), ...subfolders(folder).flatMap((name) => processesBelow(join(folder, name)))];
}

/** None if the group is gone. */
function readPids(folder: string): number[] {
  const text = tryCall(() => readFileSync(join(folder, "cgroup.procs"), "utf8")) ?? "";
  const lines = text.split("\n");
  return lines.filter((line) => line !== "").map(Number);
}

/** Creates a group that counts processor time and memory. @returns the files that a process writes its pid to */
export async function createCgroup(cgroup: string, root = CGROUP_ROOT): Promise<readonly string[]> {
  const isUnified = existsSync(join(root, "cgroup.controllers"));
  const folders = (isUnified ? [""] : ["cpu", "cpuacct", "memory"]).map((name) => join(root, name, cgroup));
  for (const folder of folders) await mkdir(folder, { recursive: true });
  const names = cgroup.split("/");
  for (const depth of isUnified ? names.slice(1).keys() : [])
    await writeFile(join(root, ...names.slice(0, depth + 1), "cgroup.subtree_control"), "+cpu +memory");
  return folders.map((folder) => join(folder, "cgroup.procs"));
}

/** Removes the group and all below it. @returns false while some process is still in one of them */
export async function removeCgroup(cgroup: string, root = CGROUP_ROOT): Promise<boolean> {
  const done = await Promise.all((await cgroupFolders(cgroup, root)).map(removeBelow));
  return done.every(Boolean);
}

/** Removes the folders that all labs share, where no lab is left in them. */
export async function removeSharedCgroup(cgroup: string, root = CGROUP_ROOT): Promise<void> {
  for (const folder of await cgroupFolders(cgroup, root)) await rmdir(folder).catch(() => undefined);
}

/**
 * The options of `runc exec` that keep a process out of a machine's top cgroup. On cgroup v2, Talos cannot enable
 * controllers for its pods while a process is there. It creates `init` itself, but only during its boot.
 */
export async function prepareExecCgroup(cgroup: string): Promise<readonly string[]> {
  if (!existsSync(join(CGROUP_ROOT, cgroup, "cgroup.controllers"))) return [];
  await mkdir(join(CGROUP_ROOT, cgroup, "init"), { recursive: true });
  return ["--cgroup", "init"];
}

/** The weight that a cgroup has unless it is given another, by the file of version 1 and that of version 2. */
const DEFAULT_WEIGHTS = { "cpu.shares": 1024, "cpu.weight": 100 };

/**
 * Gives the shared cgroup one default CPU weight per machine, as VMs would have. Otherwise, a whole cluster would get
 * no more CPU than one client, and its servers would time out.
 */
export async function weighSharedCgroup(cgroup: string, root = CGROUP_ROOT): Promise<void> {
  for (const folder of await cgroupFolders(cgroup, root)) {
    const machines = Math.max(1, subfolders(folder).flatMap((lab) => subfolders(join(folder, lab))).length);
    for (const [file, weight] of Object.entries(DEFAULT_WEIGHTS)) {
      // Only the hierarchy with the controller has one of the files.
      const flag = constants.O_WRONLY | constants.O_TRUNC;
      await writeFile(join(folder, file), String(machines * weight), { flag }).catch(() => undefined);
    }
  }
}

async function removeBelow(folder: string): Promise<boolean> {
  const below = await Promise.all(subfolders(folder).map((name) => removeBelow(join(folder, name))));
  if (!below.every(Boolean)) return false;
  return rmdir(folder).then(
    () => true,
    (error: unknown) => error instanceof Error && "code" in error && error.code === "ENOENT",
  );
}

function subfolders(folder: string): string[] {
  const entries = tryCall(() => readdirSync(folder, { withFileTypes: true })) ?? [];
  return entries.filter((entry) => entry.isDirectory()).map((entry) => entry.name);
}
