import { readdir, readFile, readlink, stat } from "node:fs/promises";
import { join } from "node:path";
import { pid as ownPid } from "node:process";
import { exists } from "../../support/exists.ts";
import { identify, type ProcessIdentity } from "../../support/process-identity.ts";
import type { LabFolders } from "../folders.ts";
import { NETNS_FOLDER } from "../namespaces.ts";
import { cgroupChildren, cgroupProcesses } from "./cgroup.ts";
import { parseMountPoints } from "./mount-points.ts";
import { labCgroup, machinesFolder, runFolder, SHARED_CGROUP } from "./names.ts";
import { vethNames } from "./network.ts";

/** Something of a lab that is still on the host. */
export type Leftover =
  | { readonly kind: "namespace"; readonly lab: string; readonly name: string }
  | { readonly kind: "veth"; readonly lab: string; readonly namespace: string; readonly name: string }
  | { readonly kind: "mount"; readonly lab: string; readonly path: string }
  | { readonly kind: "cgroup"; readonly lab: string; readonly path: string }
  | ({ readonly kind: "process"; readonly lab: string; readonly command: string } & ProcessIdentity)
  | { readonly kind: "state"; readonly lab: string; readonly path: string };

/** Finds everything that a lab left on this host, running or not. Reads only. */
export async function findLabLeftovers({
  lab,
  states,
}: Pick<LabFolders, "lab" | "states">): Promise<readonly Leftover[]> {
  const namespaces = (await list(NETNS_FOLDER)).filter((name) => labOfNamespace(name) === lab);
  // Must finish first, because listing a namespace's links starts a process in it.
  const running = await processes(lab, namespaces, states);
  const rest = await Promise.all([
    veths(lab, namespaces),
    mounts(lab, states),
    cgroups(lab),
    folders(lab, states),
  ]);
  return [
    ...namespaces.map((name) => ({ kind: "namespace", lab, name }) as const),
    ...running,
    ...rest.flat(),
  ];
}

/** castle-LAB-lan or castle-LAB-VMID; a lab's name may itself hold hyphens. */
export function labOfNamespace(name: string): string | undefined {
  return /^castle-(.+)-(?:lan|\d+)$/.exec(name)?.[1];
}

async function veths(lab: string, namespaces: readonly string[]): Promise<readonly Leftover[]> {
  const found = await Promise.all(
    namespaces.map(async (namespace) => {
      // A file whose namespace is gone (a kill between its creation and its mount) has no links.
      const names = await vethNames(namespace).catch(() => []);
      return names.map((name) => ({ kind: "veth", lab, namespace, name }) as const);
    }),
  );
  return found.flat();
}

/**
 * Its daemon, and processes in the lab's cgroups, in its namespaces, or with a machine's boot folder among their
 * arguments, like its supervisor and runc. (A user's `tail -f` of a console is not the lab's.)
 */
async function processes(
  lab: string,
  namespaces: readonly string[],
  states: string,
): Promise<readonly Leftover[]> {
  const files = await Promise.all(
    namespaces.map((name) => stat(join(NETNS_FOLDER, name)).catch(() => undefined)),
  );
  const inodes = new Set(files.flatMap((file) => (file === undefined ? [] : `net:[${file.ino}]`)));
  const inGroup = new Set(await cgroupProcesses(labCgroup(lab)));
  const pids = (await list("/proc")).filter((name) => /^\d+$/.test(name)).map(Number);
  const machines = `${machinesFolder(join(states, lab))}/`;
  const found = await Promise.all(
    pids.map(async (pid) => {
      if (pid === ownPid) return [];
      const [network, commandLine] = await Promise.all([
        readlink(`/proc/${pid}/ns/net`).catch(() => undefined),
        readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => ""),
      ]);
      const belongs =
        inGroup.has(pid) ||
        (network !== undefined && inodes.has(network)) ||
        isDaemon(commandLine, lab) ||
        commandLine.split("\0").some((argument) => isBootFolder(argument, machines));
      if (!belongs) return [];
      const identity = await identify(pid);
      const command = commandLine.replaceAll("\0", " ").trim().slice(0, 200);
      return identity === undefined ? [] : [{ kind: "process", lab, ...identity, command } as const];
    }),
  );
  return found.flat();
}

/** A lab's daemon is in none of its namespaces: it is recognized by its arguments. */
function isDaemon(commandLine: string, lab: string): boolean {
  return commandLine.endsWith(`\0lab\0serve\0${lab}\0`);
}

function isBootFolder(argument: string, machines: string): boolean {
  return argument.startsWith(machines) && /^\d+\/boot$/.test(argument.slice(machines.length));
}

async function mounts(lab: string, states: string): Promise<readonly Leftover[]> {
  const text = await readFile("/proc/self/mountinfo", "utf8");
  const roots = [`${join(states, lab)}/`, `${runFolder(lab)}/`];
  const points = parseMountPoints(text).filter((point) => roots.some((root) => `${point}/`.startsWith(root)));
  return points.map((path) => ({ kind: "mount", lab, path }) as const);
}

async function cgroups(lab: string): Promise<readonly Leftover[]> {
  const there = (await cgroupChildren(SHARED_CGROUP)).includes(lab);
  return there ? [{ kind: "cgroup", lab, path: labCgroup(lab) }] : [];
}

async function folders(lab: string, states: string): Promise<readonly Leftover[]> {
  const candidates = [join(states, lab), runFolder(lab)];
  const there = await Promise.all(candidates.map(exists));
  return candidates.filter((_, index) => there[index]).map((path) => ({ kind: "state", lab, path }) as const);
}

async function list(folder: string): Promise<readonly string[]> {
  return readdir(folder).catch(() => []);
}
