import { exists } from "../../support/exists.ts";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { poll } from "../../support/poll.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { identify, type ProcessIdentity, sendSignal } from "../../support/process-identity.ts";
import { run } from "../../support/run.ts";
import { killCgroupProcesses, removeCgroup, weighSharedCgroup } from "./cgroup.ts";
import { openConsole } from "./console.ts";
import { DATA_MOUNT_OPTIONS, DATA_MOUNT_POINT } from "./data-disk.ts";
import { lanNamespace } from "../namespaces.ts";
import type { MachineConfig } from "./machine.ts";
import { type MachineNames, runcRoot, SHARED_CGROUP } from "./names.ts";

/** What machines of one Talos version boot. */
export interface MachineSystem {
  /** Root file system of a node; only ever read. */
  readonly rootfs: string;
  /** The nodes' images as containerd unpacks them; read-only. Undefined: nodes pull every image. */
  readonly images?: string | undefined;
}

/** Programs and folders that all machines of a lab share. */
export interface MachineParts extends MachineSystem {
  /** The host's runc: a path, or a name to find on PATH. */
  readonly runc: string;
  /**
   * The system of a Talos version; asked at every start. Undefined: every machine boots the one above.
   * @throws CastleError machine/no-image
   */
  readonly findSystem?: (talos: string) => MachineSystem;
}

const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/**
 * Nanoseconds by which Linux may delay a timer of a machine's processes, which inherit it; 50 000 otherwise. Each busy Go
 * program naps for 20 µs at a time, and a lab has a hundred of them on the same processors.
 */
const TIMER_SLACK_NS = 2_000_000;

/**
 * Supervises one boot of a machine. It has its own mount namespace, so the overlay disappears however the machine
 * stops. It outlives the daemon: when init exits, it always disconnects the network (a namespace that keeps its address
 * still responds to ARP) and saves the exit code. Arguments: boot folder, root file system, runc, runc's root,
 * container, LAN namespace, VM ID, and optionally the data disk's image and mount point.
 */
const SUPERVISOR = `
boot=$1 rootfs=$2 runc=$3 records=$4 container=$5 lan=$6 vmid=$7 image=$8 data=$9
echo $$ >"$boot/supervisor.pid"
echo ${TIMER_SLACK_NS} >/proc/self/timerslack_ns
cd "$boot" || exit
mount -t overlay castle-machine -o "lowerdir=$rootfs,upperdir=$boot/upper,workdir=$boot/work" "$boot/root" || exit
test -z "$image" || mount -t ext4 -o ${DATA_MOUNT_OPTIONS},X-mount.mkdir "$image" "$data" || exit
"$runc" --root "$records" run --bundle "$boot" "$container" 3>&-
code=$?
for cable in $(ip -n "$lan" -o link show type veth 2>/dev/null | sed -nE "s/^[0-9]+: (vm\${vmid}n[0-9]+)@.*/\\1/p"); do
  ip -n "$lan" link delete "$cable"
done
echo $code >exit-code.partial && mv exit-code.partial exit-code
`;

/** From runc's own record of a container; `runc state` reads the same file. */
const record = z.object({ init_process_pid: z.number(), init_process_start: z.number() });

/** The machine's init, if it runs. A container that was made but never started does not count. */
export async function findInit(lab: string, names: MachineNames): Promise<ProcessIdentity | undefined> {
  const folder = join(runcRoot(lab), names.container);
  const text = await readFile(join(folder, "state.json"), "utf8").catch(() => undefined);
  if (text === undefined || text === "" || (await exists(join(folder, "exec.fifo")))) return undefined;
  const { init_process_pid: pid, init_process_start: started } = record.parse(JSON.parse(text));
  const now = await identify(pid);
  // runc's record is on /run, so it is from the current boot.
  return now?.started === String(started) ? now : undefined;
}

/** The machine's supervisor, recognized by the boot folder among its arguments. */
export async function findSupervisor(names: MachineNames): Promise<ProcessIdentity | undefined> {
  const pid = Number(await readFile(join(names.boot, "supervisor.pid"), "utf8").catch(() => ""));
  if (!Number.isInteger(pid) || pid <= 0) return undefined;
  const identity = await identify(pid);
  const commandLine = await readFile(`/proc/${pid}/cmdline`, "utf8").catch(() => "");
  return commandLine.split("\0").includes(names.boot) ? identity : undefined;
}

/** Exit code of this boot's init; undefined while it runs, or if its supervisor died before it could write it. */
export async function readExitCode(names: MachineNames): Promise<number | undefined> {
  const text = await readFile(join(names.boot, "exit-code"), "utf8").catch(() => undefined);
  return text === undefined ? undefined : Number(text);
}

type BootParts = Pick<MachineParts, "rootfs" | "runc"> & Pick<MachineConfig, "dataDisk">;

/**
 * Starts the supervisor and waits until init runs. The boot folder holds config.json, `upper`, `work` and `root`.
 * @throws CastleError machine/start-failed, machine/start-timed-out
 */
export async function launch(lab: string, names: MachineNames, parts: BootParts): Promise<ProcessIdentity> {
  const console = await openConsole(names.console);
  try {
    // After the console's mark, so that readers of this file get this boot's output, not that of the one before.
    await writeFile(names.poweredOn, "", { mode: 0o600 });
    const supervisor = spawn("unshare", supervisorArguments(lab, names, parts), {
      detached: true,
      stdio: ["ignore", console.fd, console.fd],
      env: { PATH },
    });
    await once(supervisor, "spawn");
    supervisor.unref();
    const init = await poll(() => findStartedInit(lab, names, supervisor.pid ?? 0), {
      interval: 10,
      timeout: 30_000,
      onTimeout: () =>
        new CastleError("machine/start-timed-out", {
          message: `Machine ${names.container} of lab ${lab} did not start within 30 s`,
          hint: `Read its console: ${names.console}`,
        }),
    });
    await weighSharedCgroup(SHARED_CGROUP);
    return init;
  } finally {
    await console.close();
  }
}

function supervisorArguments(lab: string, names: MachineNames, parts: BootParts): readonly string[] {
  // Use slave propagation, so that unmounts on the host also apply inside.
  const place = ["--mount", "--propagation", "slave"];
  const shell = ["/bin/sh", "-c", SUPERVISOR, "castle-machine"];
  const root = [names.boot, parts.rootfs, parts.runc, runcRoot(lab)];
  const data = parts.dataDisk === undefined ? [] : [parts.dataDisk.file, join(names.disk, DATA_MOUNT_POINT)];
  return [...place, ...shell, ...root, names.container, lanNamespace(lab), names.container, ...data];
}

async function findStartedInit(lab: string, names: MachineNames, supervisor: number) {
  const init = await findInit(lab, names);
  if (init !== undefined) return init;
  // An init that exited immediately still counts as started; the watcher reports its exit.
  if ((await readExitCode(names)) === undefined && (await identify(supervisor)) !== undefined)
    return undefined;
  const lastLines = (await readFile(names.console, "utf8")).trimEnd().split("\n").slice(-4).join(" | ");
  throw new CastleError("machine/start-failed", {
    message: `Machine ${names.container} of lab ${lab} exited before its init started: ${lastLines}`,
    hint: `Read its console: ${names.console}`,
  });
}

/** Milliseconds that a supervisor has to finish its work before it is ended too. */
const SUPERVISOR_TIMEOUT_MS = 10_000;

/**
 * Kills all processes of a machine and removes runc's record and the cgroups. The caller must disconnect the network
 * first.
 * @throws CastleError machine/will-not-die
 */
export async function killContainer(lab: string, names: MachineNames, runc: string): Promise<void> {
  const begin = performance.now();
  await poll(() => killStep(lab, names, runc, performance.now() - begin > SUPERVISOR_TIMEOUT_MS), {
    interval: 15,
    timeout: 3 * SUPERVISOR_TIMEOUT_MS,
    onTimeout: () =>
      new CastleError("machine/will-not-die", {
        message: `Processes of machine ${names.container} of lab ${lab} are still running after SIGKILL: cgroup ${names.cgroup}`,
        hint: "castle lab down --keep-disks",
      }),
  });
}

async function killStep(lab: string, names: MachineNames, runc: string, isOverdue: boolean) {
  const [init, supervisor] = await Promise.all([findInit(lab, names), findSupervisor(names)]);
  // Killing the init of a pid namespace kills all processes in it.
  if (init !== undefined) await sendSignal(init, "SIGKILL");
  // A supervisor exits after its init. Killing it during a start would leave runc to start the container anyway, so it
  // is allowed to get that far. Its process group is killed only if it hangs.
  if (supervisor !== undefined && isOverdue) await sendSignal(supervisor, "SIGKILL", "group");
  if (init !== undefined || supervisor !== undefined) return undefined;
  await killCgroupProcesses(names.cgroup);
  const folder = join(runcRoot(lab), names.container);
  if (await exists(folder)) {
    await run(runc, ["--root", runcRoot(lab), "delete", "--force", names.container], { accept: [1] });
    // runc refuses a record that it cannot read, as one from a kill in the middle of `create`.
    await rm(folder, { recursive: true, force: true });
  }
  return (await removeCgroup(names.cgroup)) ? true : undefined;
}
