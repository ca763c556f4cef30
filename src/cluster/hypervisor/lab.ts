import { readdir, readFile } from "node:fs/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { ExitCode } from "../../support/errors/exit-code.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import { closeLab } from "../../lab/daemon/close.ts";
import { ensureLab, findLab, type RunningLab } from "../../lab/daemon/launch.ts";
import { readOwner } from "../../lab/daemon/owner.ts";
import type { LabSettings } from "../../formats/lab-settings.ts";
import { newToken } from "../../lab/daemon/settings.ts";
import type { LabFolders } from "../../lab/folders.ts";
import { hasContent, hasDataDisks, isDiskHolder, pruneLab } from "../../lab/kept-data.ts";
import { listPatchedSysctls, raiseSysctls } from "../../lab/lan/sysctls.ts";
import { findInit } from "../../lab/machine/container.ts";
import { confinesCilium } from "../../lab/machine/init-change.ts";
import { findLabLeftovers } from "../../lab/machine/lab-leftovers.ts";
import { machineNames, machinesFolder } from "../../lab/machine/names.ts";
import { hasKvm } from "../../lab/machine/qemu/host.ts";
import { partSets } from "../../parts/part-sets.ts";
import { findReleases, talosReleases } from "../../parts/releases.ts";
import type { PartsStore } from "../../parts/store.ts";
import type { Castle } from "../../spec/castle.ts";
import { listContainers, listLabVms } from "../../spec/driver.ts";
import type { LabHypervisor } from "../../spec/hypervisor.ts";
import { getLab } from "../../spec/lab.ts";
import { exists } from "../../support/exists.ts";
import { findLockHolder } from "../../support/process-lock.ts";
import { quoteForShell } from "../../support/quote.ts";
import { kubernetesReleases } from "../../support/versions.ts";
import { type CastleContext, type HostContext, identifyProgram, labFoldersFor } from "../context/context.ts";
import { resolveUplink } from "./lab-uplink.ts";

/** @throws CastleError lab/not-root */
export function assertRoot(context: HostContext): void {
  if (context.uid === 0) return;
  throw new CastleError("lab/not-root", {
    message: "The lab creates network namespaces and mounts, which requires root",
    hint: `create the cluster on Proxmox (castle init --proxmox), or run: ${formatSudo(context)}`,
  });
}

/** This command as root. sudo has its own PATH, which may lack castle, Node.js, and the user's tools. */
export function formatSudo({ node, executable, args = [] }: HostContext): string {
  return `sudo env PATH="$PATH" ${[node, executable, ...args].map(quoteForShell).join(" ")}`;
}

/**
 * @param exit the command's exit code for a lab that is not up
 * @throws CastleError lab/other-user if the lab is on this host, and this user cannot read its files
 */
export async function assertLabReadable(
  context: HostContext,
  { lab, owner, settings }: LabFolders,
  exit: ExitCode = 4,
): Promise<void> {
  // All labs share the folder above `owner`, so that is also unreadable if only others exist.
  if (!(await isDenied(settings)) && !((await isDenied(owner)) && (await labExists(context, lab)))) return;
  throw new CastleError("lab/other-user", {
    exit,
    message: `Lab ${lab} belongs to another user, so its state is unknown`,
    hint: `for a lab of your own, set another hypervisor.lab.name; for that one, run: ${formatSudo(context)}`,
  });
}

async function isDenied(path: string): Promise<boolean> {
  return (await readFile(path).catch(({ code }: NodeJS.ErrnoException) => code)) === "EACCES";
}

/** The lab of a cluster; starts it if it is not up. */
export async function openLab(
  context: CastleContext,
  hypervisor: LabHypervisor,
  parts: PartsStore,
): Promise<RunningLab> {
  const { castle, versionNotice } = context;
  assertRoot(context);
  assertLabVersions(castle);
  if (versionNotice !== undefined) context.report({ type: "warning", message: versionNotice });
  const settings = await buildLabSettings(context, castle, hypervisor, parts);
  const folders = labFoldersFor(context, hypervisor.lab);
  const lab = await startLab(context, folders, settings);
  if (listLabVms(castle).length > 0) await reportAccelerator(context);
  // Commands that create a cluster have provided these parts. The others work without them.
  // Any cluster can get a claim, whose backup needs the mover's image.
  for (const set of [...partSets(castle).filter((name) => name === "cilium"), "storage" as const]) {
    const images = await parts.images([set]).catch(ignoreFailure);
    if (images !== undefined) await lab.control.call("images", { images });
  }
  const sysctls = listPatchedSysctls(
    [castle.talos, ...castle.nodes].flatMap(({ patches }) => patches.map(({ content }) => content)),
  );
  if (sysctls.length > 0) await raiseSysctls({ state: folders.state, shared: folders.sharedRun, sysctls });
  return lab;
}

async function reportAccelerator({ report }: HostContext): Promise<void> {
  const isEmulated = !(await hasKvm());
  const detail = isEmulated ? "emulated, and therefore slow: this host has no KVM" : "with KVM";
  await runStep(report, { id: "qemu", title: "Virtual machines in QEMU" }, () => Promise.resolve({ detail }));
}

/** Starts a lab, or finds it running, as a step of its own. */
export async function startLab(
  context: HostContext,
  folders: LabFolders,
  settings: LabSettings,
): Promise<RunningLab> {
  const { report, signal } = context;
  const { lab } = await runStep(report, { id: "lab", title: `Lab ${folders.lab}` }, async () => {
    const running = await ensureLab({
      folders,
      settings,
      command: [...castleCommand(context), "lab", "serve", folders.lab],
      program: await identifyProgram(context),
      signal,
    });
    return { lab: running, detail: running.descriptor.api.endpoint };
  });
  return lab;
}

/**
 * A lab runs the releases that its parts can be built from: another one is an error before anything is created. Virtual
 * machines run any Talos that the Image Factory has.
 * @throws CastleError lab/version
 */
export function assertLabVersions(
  castle: Pick<Castle, "talos" | "kubernetes" | "hypervisor" | "nodes">,
): void {
  const { talos, kubernetes } = castle;
  const wanted = { talos: talos.version, kubernetes: kubernetes.version };
  const nearest = findReleases(wanted);
  const differing = [
    { what: "Talos", wanted: wanted.talos, nearest: nearest.talos, releases: talosReleases },
    {
      what: "Kubernetes",
      wanted: wanted.kubernetes,
      nearest: nearest.kubernetes,
      releases: kubernetesReleases,
    },
  ]
    .slice(listContainers(castle).length === 0 ? 1 : 0)
    .filter((version) => version.wanted !== version.nearest);
  if (differing.length === 0) return;
  throw new CastleError("lab/version", {
    message: differing
      .map(
        ({ what, wanted: version, releases }) =>
          `the lab supports ${what} ${releases.join(", ")}, but castle.yaml specifies ${version}`,
      )
      .join("; "),
    hint: `in castle.yaml: talos: {version: ${nearest.talos}}, kubernetes: {version: ${nearest.kubernetes}}; on Proxmox, any supported version works`,
  });
}

export async function buildLabSettings(
  context: HostContext,
  castle: Castle,
  hypervisor: LabHypervisor,
  parts: PartsStore,
): Promise<LabSettings> {
  return {
    name: hypervisor.lab,
    network: { cidr: castle.network.cidr, gateway: castle.network.gateway },
    hosts: [...hypervisor.hosts],
    bridge: hypervisor.bridge,
    datastore: hypervisor.datastore,
    imageDatastore: hypervisor.imageDatastore,
    token: newToken(),
    port: 0,
    uplink: await resolveUplink(context, hypervisor),
    ...(await resolveLabParts(context, parts)),
  };
}

/** The settings that follow from this machine and not from a spec. @throws CastleError parts/missing */
export async function resolveLabParts(
  context: HostContext,
  parts: PartsStore,
): Promise<Pick<LabSettings, "parts" | "agent">> {
  const [rootfs, runc, registry, coredns, nodeImages, images] = await Promise.all([
    parts.resolve("node-rootfs"),
    parts.resolve("runc"),
    parts.resolve("registry"),
    parts.resolve("coredns"),
    parts.resolveOptional("node-images"),
    parts.images(),
  ]);
  return {
    parts: {
      rootfs: { version: parts.part("node-rootfs").version, path: rootfs },
      runc,
      registry,
      coredns,
      nodeImages,
      images,
    },
    agent: [...castleCommand(context), "lab", "agent"],
  };
}

function castleCommand({ executable, node }: HostContext): [string, ...string[]] {
  return [node, executable];
}

/** Whether anything of the lab is on this host, running or not. */
export async function labExists(context: HostContext, lab: string): Promise<boolean> {
  const { state, states } = labFoldersFor(context, lab);
  // Searching for all of a lab's resources takes almost a second.
  if (await exists(state)) return true;
  return (await findLabLeftovers({ lab, states })).length > 0;
}

/** VM IDs of the machines whose disks are on this host, whether the lab is up or not. */
export async function listMachinesOnDisk({ state }: LabFolders): Promise<readonly number[]> {
  const names = await readdir(machinesFolder(state)).catch(() => []);
  return names.filter((name) => /^\d+$/.test(name)).map(Number);
}

/** @throws CastleError lab/restart-needed if Cilium would change the host from one of the running machines */
export async function assertConfinedMachines(folders: LabFolders): Promise<void> {
  const { lab } = folders;
  for (const vmid of await listMachinesOnDisk(folders)) {
    const names = machineNames(folders, vmid);
    if ((await findInit(lab, names)) === undefined || (await confinesCilium(names.boot))) continue;
    throw new CastleError("lab/restart-needed", {
      message: `An older version of castle started machine ${vmid} of lab ${lab}, so a pod network such as Cilium would change this host's kernel settings`,
      hint: `castle lab down ${lab} --keep-disks, then run the command again`,
    });
  }
}

/** Whether nothing is left of the lab but what `closeEmptyLab` keeps. */
export async function hasOnlyKeptData(context: HostContext, lab: string): Promise<boolean> {
  const { settings, state, run } = labFoldersFor(context, lab);
  const traces = await Promise.all([settings, machinesFolder(state), run].map((path) => exists(path)));
  return !traces.includes(true) && (await exists(state));
}

/** Removes a lab without machines, except its data disks, images and Git repositories. One with machines stays. */
export async function closeEmptyLab(context: HostContext, lab: string): Promise<void> {
  const folders = labFoldersFor(context, lab);
  const status = await (await findLab(folders))?.control.call("status", {});
  if (status === undefined || status.machines.some(({ name }) => !isDiskHolder(name))) return;
  const keepsContent = await hasContent(folders);
  const keeps = keepsContent || status.machines.length > 0 || (await hasDataDisks(folders));
  await runStep(
    context.report,
    { id: "lab", title: `Lab ${lab} ${keeps ? "stopped" : "removed"}` },
    async () => {
      await closeLab({ folders, keepDisks: keeps });
      if (keeps) await pruneLab(folders, keepsContent);
      return undefined;
    },
  );
}

/**
 * Explains why a lab does not respond and how to start it. Its daemon may be hung or crashed, it may have been
 * stopped with its disks kept, its state may be in another folder, or it may never have existed.
 */
export async function labNotRunningError(context: CastleContext): Promise<CastleError> {
  const { name } = context.castle;
  const lab = getLab(context.castle)?.lab ?? name;
  const folders = labFoldersFor(context, lab);
  const owner = await readOwner(folders);
  if (owner !== undefined && owner !== folders.states) {
    return new CastleError("lab/not-running", {
      message: `Cluster ${name} does not respond: the lab ${lab} on this host has its state in ${owner}, not in ${folders.states}`,
      hint: `if that is this cluster's lab, run the same command with CASTLE_LABS=${owner}`,
    });
  }
  const [leftovers, machines, daemon] = await Promise.all([
    findLabLeftovers(folders),
    listMachinesOnDisk(folders),
    findLockHolder(folders.daemonLock),
  ]);
  const isRunning = leftovers.some(({ kind }) => kind === "process");
  const isAbsent = !isRunning && machines.length === 0;
  await assertLabReadable(context, folders, isAbsent ? 1 : 4);
  if (isAbsent) {
    return new CastleError("lifecycle/not-raised", {
      message: `Cluster ${name} is not running: its lab is not up`,
      hint: "castle up",
    });
  }
  const state =
    daemon !== undefined
      ? `has an unresponsive daemon: process ${daemon.process.pid}`
      : isRunning
        ? "has no daemon (it crashed), but some of its processes are still running"
        : `is not up; the disks of ${machines.length} machines are kept`;
  return new CastleError("lab/not-running", {
    message: `Cluster ${name} does not respond: its lab ${lab} ${state}`,
    hint: `castle lab up ${lab} starts it again with its machines`,
  });
}
