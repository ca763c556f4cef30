import { totalmem } from "node:os";
import { constrainedMemory } from "node:process";
import { type CastleContext, labFoldersFor } from "../context/context.ts";
import { assertConfinedMachines, assertLabVersions, assertRoot } from "./lab.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { assertDiskSpace } from "../../lab/daemon/disk-space.ts";
import { assertRunsCilium, findKernelProblems, selectLabVersions } from "../../lab/host-kernel.ts";
import { readProxmoxToken } from "../../clients/machines/providers.ts";
import type { Castle } from "../../spec/castle.ts";
import { listContainers, listLabVms } from "../../spec/driver.ts";
import { getLab } from "../../spec/lab.ts";
import { machineArchitecture } from "../../support/architecture.ts";
import { exists } from "../../support/exists.ts";
import { formatBytes } from "../../support/format.ts";
import { MIB } from "../../support/units.ts";

/**
 * The minimum memory for a lab. Its machines only consume what they use, not their configured size: 2.6 GiB for three
 * control planes and two workers, and 4.1 GiB with the platform (docs/contributing/performance.md).
 */
const MEMORY = {
  host: 512 * MIB,
  controlPlane: 704 * MIB,
  worker: 288 * MIB,
  platform: 768 * MIB,
  /** Each API server caches the definitions and objects of the platform. */
  platformPerControlPlane: 256 * MIB,
  cilium: 512 * MIB,
  /** A virtual machine's own kernel and file cache, and QEMU. */
  vm: 1536 * MIB,
};

/** Why this machine cannot create the cluster, apart from tools and parts. */
export async function findHostProblems(context: CastleContext): Promise<readonly CastleError[]> {
  const { castle } = context;
  if (castle.hypervisor.kind === "none") return [];
  const lab = getLab(castle)?.lab;
  if (lab === undefined) return collectProblems(() => readProxmoxToken(context));
  const folders = labFoldersFor(context, lab);
  const isNew = context.uid === 0 && !(await exists(folders.settings));
  const hasContainers = listContainers(castle).length > 0;
  return [
    ...(await collectProblems(
      () => assertRoot(context),
      () => listLabVms(castle).length > 0 && assertRunsVms(),
      () => assertLabVersions(castle),
    )),
    ...(await checkKernel(hasContainers ? castle.talos.version : selectLabVersions().talos)),
    ...(await collectProblems(
      () => hasContainers && castle.network.cni === "cilium" && assertRunsCilium(),
      () => castle.network.cni !== "flannel" && assertConfinedMachines(folders),
      () => isNew && assertMemory(castle),
      () => isNew && assertDiskSpace(folders, "fresh"),
    )),
  ];
}

/** The nodes pull their images from the lab, which has them for the host's architecture. */
function assertRunsVms(): void {
  if (machineArchitecture() === "amd64") return;
  throw new CastleError("lab/refused", {
    message: `The driver qemu needs an amd64 host, but this one is ${machineArchitecture()}`,
    hint: "remove driver from castle.yaml to use containers",
  });
}

export async function checkKernel(talos: string): Promise<readonly CastleError[]> {
  return (await findKernelProblems(talos)).map((problem) => new CastleError(problem.code, problem));
}

type LabSize = Pick<Castle, "nodes" | "network" | "gitops">;

/** Bytes for a lab without applications. */
export function estimateLabMemory({ nodes, gitops, network }: LabSize): number {
  const agent = network.cni === "cilium" ? MEMORY.cilium : 0;
  const controlPlane = MEMORY.controlPlane + (gitops === undefined ? 0 : MEMORY.platformPerControlPlane);
  return nodes.reduce(
    (sum, { role, driver }) =>
      sum + agent + (driver === "qemu" ? MEMORY.vm : 0) + (role === "worker" ? MEMORY.worker : controlPlane),
    MEMORY.host + (gitops === undefined ? 0 : MEMORY.platform),
  );
}

export function readHostMemory(): number {
  return Math.min(totalmem(), constrainedMemory() || Infinity);
}

/** @throws CastleError parts/memory */
export function assertMemory(castle: LabSize, total = readHostMemory()): void {
  const wanted = estimateLabMemory(castle);
  if (total >= wanted) return;
  throw new CastleError("parts/memory", {
    message: `This lab needs at least ${formatBytes(wanted)} of memory, but this machine has ${formatBytes(total)}`,
    hint: "lower the counts under nodes in castle.yaml, or use a machine with more memory",
  });
}

/** Runs all checks, and returns what they throw. */
export async function collectProblems(...checks: readonly (() => unknown)[]): Promise<CastleError[]> {
  const results = await Promise.allSettled(checks.map(async (check) => await check()));
  return results.flatMap((result) => {
    if (result.status === "fulfilled") return [];
    const error: unknown = result.reason;
    if (!isFailure(error)) throw error;
    return [error];
  });
}

/** @throws CastleError with the code of the first problem, and every problem with its fix */
export function assertNoProblems(problems: readonly CastleError[]): void {
  const [first] = problems;
  if (first === undefined) return;
  if (problems.length === 1) throw first;
  throw new CastleError(first.code, {
    message: [
      `This machine is not ready (${problems.length} problems):`,
      ...problems.map(({ message }, index) => `  ${index + 1}. ${message}`),
    ].join("\n"),
    hint: problems
      .flatMap(({ hint }, index) => (hint === undefined ? [] : `${index + 1}. ${hint}`))
      .join("\n    "),
    details: {
      ...first.details,
      problems: problems.map(({ code, message, hint, details }) => ({ code, message, hint, details })),
    },
  });
}
