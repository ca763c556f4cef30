import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Nodes } from "../../clients/kubernetes/model/core.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { majority } from "../../cluster/infrastructure/quorum/quorum-status.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { known } from "../../spec/known.ts";
import { describeMaintenance, groupByHost } from "../../spec/maintenance.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { interruptible } from "../../support/interruptible.ts";
import { poll } from "../../support/poll.ts";
import { machineState } from "../../clients/talos/stage.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { cordonNode, returnToService } from "../../cluster/node/drain/cordon.ts";
import { localKubeconfig } from "../../cluster/infrastructure/client-config.ts";
import {
  type ClusterAccess,
  withApiRetry,
  withClusterAccess,
} from "../../cluster/infrastructure/cluster-access.ts";
import { openDirectApi } from "../../cluster/infrastructure/direct-api.ts";
import { listMachines, assertMachineRestartable } from "../../cluster/infrastructure/machines.ts";
import { findMaintenance } from "../../cluster/infrastructure/maintenance.ts";
import { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { omitAbsent } from "../../cluster/infrastructure/physical/absent-nodes.ts";
import type { ExaminationSources } from "../../cluster/examination/examine-castle.ts";
import { waitUntilHealthy } from "../../cluster/up/health.ts";
import { withKubeletRestarts } from "../../cluster/up/kubelets.ts";
import { allNodesReady } from "../../cluster/up/kubernetes.ts";
import { waitForChecks } from "../../cluster/node/node-health.ts";
import { PowerControl, readPowers } from "../../cluster/infrastructure/power-control.ts";
import { openGuest } from "../../cluster/infrastructure/guest.ts";

/**
 * Starts nodes, control planes first, and waits for health. A machine that does not start does not hold up the others.
 * @throws CastleError lifecycle/not-started, lifecycle/timed-out
 */
export function startNodes(
  original: CastleRun,
  nodes: readonly CastleNode[],
  environment: ExaminationSources["environment"],
): Promise<void> {
  return withClusterAccess(original, async (access) => {
    const { clients } = access;
    const { castle, report } = original;
    const absentNodes = new Set(castle.nodes.filter((node) => !nodes.includes(node)).map(({ name }) => name));
    const run = { ...original, absentNodes };
    const failures: CastleError[] = [];
    const start = async (node: CastleNode) => {
      try {
        await powerOn(run, access, node);
      } catch (error) {
        if (!isFailure(error)) throw error;
        failures.push(error);
        absentNodes.add(node.name);
      }
    };
    const planes = nodes.filter(({ role }) => role === "controlplane");
    const workers = nodes.filter(({ role }) => role === "worker");
    await Promise.all(planes.map(start));
    const lacking = [...failures, ...(await findOtherStoppedPlanes(run, nodes))];
    if (lacksMajority(run, lacking.length)) throw combineFailures(lacking);
    const api = await openDirectApi(run, controlPlanes(castle));
    try {
      await withKubeletRestarts(omitAbsent(run), clients, async () => {
        await runStep(report, { id: "api", title: "Kubernetes API" }, () =>
          cordonStopped(run, { ...access, api }, workers),
        );
        await waitForNodes(run, { clients, api }, nodes, Promise.all(workers.map(start)));
      });
    } finally {
      api.close();
    }
    if (failures.length > 0) throw combineFailures(failures);
    await waitForHealth(original, clients, environment);
  });
}

/** Milliseconds for a physical machine that was not switched on before this command. */
const PHYSICAL_GRACE_MS = 5_000;

/** @throws CastleError */
async function powerOn(run: CastleRun, { clients, power }: ClusterAccess, node: CastleNode): Promise<void> {
  const { report, signal, timeout } = run;
  const { name } = node;
  await runStep(report, { id: `start-${name}`, title: `${name}: started` }, async () => {
    if ((await run.infrastructure.provider(node)).power === undefined) {
      const responds = async () =>
        machineState(await clients.trusted(node), { signal, deadline: PHYSICAL_GRACE_MS }).catch(
          ignoreFailure,
        );
      if ((await responds()) !== undefined) return { detail: "was running" };
      report({ type: "warning", message: `Switch on ${name}: castle cannot start a physical machine` });
      // A worker responds only once the control planes do, which have been awaited by now.
      const onTimeout = () =>
        new CastleError("lifecycle/not-started", {
          message: `${name} did not respond within ${timeout / 1000} s`,
          hint: "switch it on, then run the same command again",
        });
      await poll(responds, { interval: 1_000, timeout, signal, onTimeout });
      return undefined;
    }
    if ((await readStartablePower(run, node)) === "running") return { detail: "was running" };
    return power.on(node);
  });
}

/** @throws CastleError lifecycle/not-started */
async function readStartablePower(run: CastleRun, node: CastleNode): Promise<"running" | "stopped"> {
  const { name } = node;
  const isOwn = (await listMachines(run)).some(({ vmid }) => vmid === node.vmid);
  const state = isOwn ? await new PowerControl(run).state(node) : "missing";
  if (state === "running") await assertConfigured(run, node);
  if (state === "running" || state === "stopped") return state;
  throw new CastleError("lifecycle/not-started", {
    message: state === "missing" ? `${name} has no machine` : `The host of ${name} is offline`,
    hint:
      state === "missing"
        ? `castle up creates it, or castle replace ${name} if the other nodes are running`
        : "power on the host, then run the same command again",
  });
}

/** A node that does not respond passes. @throws CastleError lifecycle/not-started */
export async function assertConfigured(run: CastleRun, node: CastleNode): Promise<void> {
  const found = await withClusterAccess(run, async ({ clients }) =>
    (await openGuest(run, clients, node)).readOwnership(),
  );
  if (found !== "new") return;
  throw new CastleError("lifecycle/not-started", {
    message: `${node.name} has no machine configuration`,
    hint: "castle up",
  });
}

/**
 * Finds the machines that are known not to start. It changes nothing.
 * @returns a note for each
 * @throws CastleError lifecycle/not-started if that is all of them, or too many control planes
 */
export async function checkStartable(
  run: CastleRun,
  nodes: readonly CastleNode[],
): Promise<readonly string[]> {
  const errors = await Promise.all(nodes.map((node) => findStartError(run, node)));
  const failures = errors.filter((one) => one !== undefined);
  const planes = nodes.filter(({ role }, index) => role === "controlplane" && errors[index] !== undefined);
  if (nodes.length === 0) return [];
  if (failures.length === nodes.length) throw combineFailures(failures);
  const others = await findOtherStoppedPlanes(run, nodes);
  if (lacksMajority(run, planes.length + others.length)) throw combineFailures([...failures, ...others]);
  return failures.map(({ message, hint }) => `${message}, so it will not start: ${hint}`);
}

async function findStartError(run: CastleRun, node: CastleNode): Promise<CastleError | undefined> {
  if ((await run.infrastructure.provider(node)).power === undefined) return undefined;
  try {
    if ((await readStartablePower(run, node)) === "stopped") await assertMachineRestartable(run, node);
    return undefined;
  } catch (error) {
    if (!isFailure(error)) throw error;
    // A start applies no pending settings, and resumes a hibernated machine.
    if (error.code === "infra/preflight" || error.details["lock"] === "suspended") return undefined;
    if (error.code !== "infra/machine-locked") return error;
    const message = `The machine of ${node.name} is locked (${String(error.details["lock"])})`;
    return new CastleError("lifecycle/not-started", { message, hint: error.hint ?? "castle status" });
  }
}

/** The control planes that stay off when these nodes start, although they are not in maintenance. */
async function findOtherStoppedPlanes(
  run: CastleRun,
  nodes: readonly CastleNode[],
): Promise<readonly CastleError[]> {
  const others = controlPlanes(run.castle).filter(({ name }) => nodes.every((node) => node.name !== name));
  if (others.length === 0) return [];
  const [powers, maintenance] = await Promise.all([readPowers(run, others), findMaintenance(run)]);
  return others
    .filter(({ name }) => powers?.get(name) === "stopped" && !maintenance.has(name))
    .map(
      ({ name }) =>
        new CastleError("lifecycle/not-started", {
          message: `The control plane ${name} is off`,
          hint: "castle start",
        }),
    );
}

function lacksMajority({ castle }: CastleRun, missing: number): boolean {
  const { length } = controlPlanes(castle);
  return length - missing < majority(length);
}

/** Otherwise the first worker that is Ready would get all pending pods. */
async function cordonStopped(
  run: CastleRun,
  { api, power }: ClusterAccess & { readonly api: KubernetesApi },
  workers: readonly CastleNode[],
): Promise<void> {
  const { signal } = run;
  const patient = { signal, timeout: 2 * run.timeout };
  await withApiRetry(patient, () => list(api, Nodes, { signal }));
  for (const node of workers)
    if ((await power.state(node).catch(ignoreFailure)) === "stopped")
      await withApiRetry(run, () => cordonNode(api, node.name, signal));
}

/** Milliseconds for which the workers stay cordoned while a node is late. */
const CORDON_TIMEOUT_MS = 120_000;

/** @param started resolves once every machine is on or counts as absent */
async function waitForNodes(
  run: CastleRun,
  { clients, api }: { readonly clients: NodeClients; readonly api: KubernetesApi },
  nodes: readonly CastleNode[],
  started: Promise<unknown>,
): Promise<void> {
  const { report, signal } = run;
  await runStep(report, { id: "nodes", title: "Nodes Ready and schedulable" }, async () => {
    const ready = started.then(() => allNodesReady(run, clients, api, { keepsNames: true }));
    await interruptible(abortAfter(signal, CORDON_TIMEOUT_MS), ready).catch(() => signal.throwIfAborted());
    await withApiRetry(run, () => returnToService(api, nodes, signal));
    const result = await ready;
    await waitForChecks(omitAbsent(run), clients, {
      stablePeriod: 0,
      step: "nodes",
      hint: "castle doctor shows the cause",
    });
    return result;
  });
}

async function waitForHealth(
  run: CastleRun,
  clients: NodeClients,
  environment: ExaminationSources["environment"],
): Promise<void> {
  const step = { id: "healthy", title: "Health checks pass" };
  const maintenance = await findMaintenance(run);
  if (maintenance.size > 0)
    return run.report({ type: "skipped", ...step, reason: describeMaintenance(groupByHost(maintenance)) });
  const kubeconfig = await localKubeconfig(run, known(await run.store.get("kubeconfig")));
  await runStep(run.report, step, () =>
    waitUntilHealthy(run, { ...run, clients, environment, kubeconfig }, { awaitsWorkloads: true }),
  );
}

function combineFailures(failures: readonly CastleError[]): CastleError {
  return new CastleError("lifecycle/not-started", {
    message: failures.map(({ message }) => message).join("; "),
    hint: [...new Set(failures.flatMap(({ hint }) => hint ?? []))].join("; ") || "castle status",
  });
}
