import { readdir, readFile } from "node:fs/promises";
import { release as readRelease, type } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { CastleError } from "../support/errors/castle-error.ts";
import { defaultKubernetes, minorOf, type Versions } from "../spec/versions.ts";
import { versions } from "../support/versions.ts";
import { kernelFeatures } from "./lan/kernel.ts";
import { CGROUP_ROOT } from "./machine/cgroup.ts";
import { findPrivilegeProblem } from "./privileges.ts";
import { talosReleases } from "../parts/releases.ts";
import { isOlder } from "../support/version.ts";

/** The kernel that the nodes of a lab share with their host. */
export interface HostKernel {
  /** As `uname -s` prints it. */
  readonly name: string;
  /** As `uname -r` prints it. */
  readonly release: string;
  /** The folder that contains proc, sys, boot and lib. */
  readonly root: string;
}

interface KernelProblem {
  readonly code: "lab/kernel-too-old" | "lab/not-root" | "lan/kernel-feature-missing";
  readonly message: string;
  readonly hint: string;
}

export const hostKernel: HostKernel = { name: type(), release: readRelease(), root: "/" };

/** The kubelet does not start without them. */
const CONTROLLERS = ["cpu", "cpuset", "memory", "pids"];

/** docs/concepts/decisions/host-kernels.md has the reasons. */
function findOldestLinux(talos: string): string {
  return minorOf(talos) >= 14 ? "6.15" : "5.13";
}

function canBoot(talos: string, { release }: HostKernel): boolean {
  return !isOlder(release, findOldestLinux(talos));
}

/** The newest versions that a lab can run on this host. The usual defaults if it can run none. */
export function selectLabVersions(kernel = hostKernel): Versions {
  const talos = talosReleases.findLast((release) => canBoot(release, kernel)) ?? versions.talos;
  return { talos, kubernetes: defaultKubernetes(talos) };
}

export function describeRequiredKernel(talos: string, { release }: HostKernel): string {
  return `Talos ${talos} needs Linux ${findOldestLinux(talos)} or newer in a lab, but this host runs ${release}`;
}

/** @param alternative what to do instead of changing the kernel, given the newest versions that it boots */
function findVersionProblem(
  talos: string,
  alternative: (newest: Versions) => string,
  kernel: HostKernel,
): KernelProblem | undefined {
  if (canBoot(talos, kernel)) return undefined;
  const newest = selectLabVersions(kernel);
  const hint = `use a host with Linux ${findOldestLinux(talos)} or newer`;
  return {
    code: "lab/kernel-too-old",
    message: describeRequiredKernel(talos, kernel),
    hint: canBoot(newest.talos, kernel) ? `${hint}, or ${alternative(newest)}` : hint,
  };
}

/** @throws CastleError lab/kernel-too-old, with the alternative in its hint */
export function assertBootable(
  talos: string,
  alternative: (newest: Versions) => string,
  kernel = hostKernel,
): void {
  const problem = findVersionProblem(talos, alternative, kernel);
  if (problem !== undefined) throw new CastleError(problem.code, problem);
}

/** Every reason why the kernel cannot run a lab with this version of Talos. Only reads files. */
export async function findKernelProblems(
  talosVersion: string,
  kernel = hostKernel,
): Promise<readonly KernelProblem[]> {
  if (kernel.name !== "Linux") {
    return [
      {
        code: "lan/kernel-feature-missing",
        message: `A lab needs Linux, but this host runs ${kernel.name}`,
        hint: "run the lab in a Linux virtual machine, or use Proxmox: castle init --proxmox",
      },
    ];
  }
  return [
    await findPrivilegeProblem(kernel.root),
    findVersionProblem(talosVersion, suggestVersions, kernel),
    await findControllerProblem(kernel),
    await findModuleProblem(kernel),
  ].filter((problem) => problem !== undefined);
}

function suggestVersions({ talos, kubernetes }: Versions): string {
  return `set talos: {version: ${talos}} and kubernetes: {version: ${kubernetes}} in castle.yaml; if the lab already has machines, delete them and their system disks first with castle down`;
}

async function findControllerProblem({ root }: HostKernel): Promise<KernelProblem | undefined> {
  const folder = join(root, CGROUP_ROOT);
  // cgroup v2 lists its controllers in a file; v1 has a folder for each.
  const enabled = (await readText(folder, "cgroup.controllers"))?.split(/\s/) ?? (await listFolder(folder));
  const missing = CONTROLLERS.filter((controller) => !enabled.includes(controller));
  if (missing.length === 0) return undefined;
  return {
    code: "lan/kernel-feature-missing",
    message: `${CGROUP_ROOT} lacks these cgroup controllers: ${missing.join(", ")}`,
    hint: "enable them on the kernel's command line (remove cgroup_disable=NAME, or add cgroup_enable=NAME) and restart the host",
  };
}

/** Reports only what is certain. A lab tries each feature again when it starts. */
async function findModuleProblem({ root, release }: HostKernel): Promise<KernelProblem | undefined> {
  const config = await readKernelConfig({ root, release });
  if (config === undefined) return undefined;
  const loaded = await listFolder(root, "sys/module");
  const installed = (await readText(root, "lib/modules", release, "modules.dep")) ?? "";
  // In a container, or on NixOS, the kernel loads its modules from another place.
  const areElsewhere = (await listFolder(root, "lib/modules")).length === 0;
  const missing = kernelFeatures.filter(({ module, option }) =>
    config.includes(`CONFIG_${option}=m`)
      ? !(areElsewhere || loaded.includes(module) || installed.includes(`/${module}.ko`))
      : !config.includes(`CONFIG_${option}=y`),
  );
  if (missing.length === 0) return undefined;
  return {
    code: "lan/kernel-feature-missing",
    message: `Linux ${release} lacks these modules: ${missing.map(({ module }) => module).join(", ")}`,
    hint: "if the kernel was updated, restart the host; otherwise install your distribution's standard kernel with all of its modules",
  };
}

/** From Cilium's system requirements. */
const CILIUM_OPTIONS = [
  "BPF_EVENTS",
  "BPF_JIT",
  "BPF_SYSCALL",
  "CGROUP_BPF",
  "DEBUG_INFO_BTF",
  "FIB_RULES",
  "NET_CLS_ACT",
  "NET_CLS_BPF",
  "NET_SCH_INGRESS",
  "PERF_EVENTS",
];

/** @throws CastleError lan/kernel-feature-missing */
export async function assertRunsCilium(kernel = hostKernel): Promise<void> {
  if (kernel.name !== "Linux") return;
  const config = await readKernelConfig(kernel);
  const missing = CILIUM_OPTIONS.map((name) => `CONFIG_${name}`).filter(
    (option) => config?.includes(`${option}=`) === false,
  );
  // runc gives a machine its own group only in these two places.
  const hierarchies = await Promise.all(
    ["", "unified"].map((folder) => readText(kernel.root, CGROUP_ROOT, folder, "cgroup.controllers")),
  );
  if (hierarchies.every((text) => text === undefined))
    missing.push(`cgroup v2 at ${CGROUP_ROOT} or ${CGROUP_ROOT}/unified`);
  if (missing.length === 0) return;
  throw new CastleError("lan/kernel-feature-missing", {
    message: `Linux ${kernel.release} lacks features that Cilium needs: ${missing.join(", ")}`,
    hint: "boot this host with your distribution's standard kernel and cgroup v2",
  });
}

function readKernelConfig({ root, release }: Omit<HostKernel, "name">): Promise<string | undefined> {
  return readFile(join(root, "proc/config.gz")).then(
    (bytes) => gunzipSync(bytes).toString(),
    () => readText(root, `boot/config-${release}`),
  );
}

function readText(...path: readonly string[]): Promise<string | undefined> {
  return readFile(join(...path), "utf8").catch(() => undefined);
}

function listFolder(...path: readonly string[]): Promise<readonly string[]> {
  return readdir(join(...path)).catch(() => []);
}
