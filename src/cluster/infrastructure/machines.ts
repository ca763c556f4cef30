import { isFailure } from "../../support/errors/failure.ts";
import { runStep, type StepResult } from "../../support/journal/step.ts";
import {
  describeChange,
  describePlan,
  EMPTY_PLAN,
  mergePlans,
  type PlanSummary,
  type ResourceChange,
} from "../../clients/machines/plan.ts";
import type { ApplyHooks, ChangeOptions, Machine, MachinePlan } from "../../clients/machines/provider.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { listPhysical } from "../../spec/metal.ts";
import type { CastleRun } from "./castle-run.ts";
import { assertPlanned } from "./effects.ts";
import { addressTakenError, findOccupants } from "./occupied-addresses.ts";
import { planPhysical } from "./physical/installer.ts";
import { askProviders, getShare, type MachineSources, selectNodes, unmanagedError } from "./providers.ts";
import { keepAdoptedDisks } from "./data-disks.ts";

/** The machines that are marked as the cluster's, and copies of them. */
export function listMachines(run: MachineSources): Promise<readonly Machine[]> {
  return askProviders(run, (provider, own) => provider.list(own));
}

/** The changes that `ensureMachines` would make. */
export async function planMachines(run: CastleRun): Promise<MachinePlan> {
  const [managed, physical] = await Promise.all([
    askProviders(run, async ({ manager }, own) =>
      manager === undefined || own.castle.nodes.length === 0 ? [] : [await manager.plan(own)],
    ),
    planPhysical(run),
  ]);
  const plans = [...managed, physical];
  return {
    machines: plans.map(({ machines }) => machines).reduce(mergePlans),
    faults: plans.flatMap(({ faults }) => faults),
  };
}

/**
 * Creates missing machines, starts stopped ones, and makes the changes that interrupt no running machine. Blockers are
 * found first. `rollChanges` applies the rest, one node at a time.
 * @param secrets resolves once the cluster's secrets are saved: nothing is created or changed before
 * @param onRunning receives the names of nodes as soon as their machines run
 */
export async function ensureMachines(
  run: CastleRun,
  secrets: Promise<unknown>,
  onRunning: ApplyHooks["onRunning"] = () => undefined,
): Promise<StepResult & { plan: PlanSummary }> {
  const plans = await askProviders(run, async ({ manager }, own) => {
    const { nodes } = own.castle;
    if (nodes.length === 0) return [];
    if (manager !== undefined)
      return [
        await manager.apply(own, { check: () => assertAddressesFree(run, nodes), after: secrets, onRunning }),
      ];
    onRunning(nodes.map(({ name }) => name));
    return [];
  });
  const plan = plans.reduce(mergePlans, EMPTY_PLAN);
  const incomplete = plan.updates.some(({ restarts }) => restarts) || (plan.conflicts ?? []).length > 0;
  return { detail: describePlan(plan), incomplete, plan };
}

/**
 * Checks that the providers can delete these machines, and create those that the cluster needs afterward.
 * @throws CastleError infra/host-offline, infra/preflight, infra/image-factory
 */
export async function assertHypervisorReady(
  run: CastleRun,
  leaving: readonly CastleNode[],
  created: readonly CastleNode[],
): Promise<void> {
  const affected = { ...run, castle: { ...run.castle, nodes: [...run.castle.nodes, ...created] } };
  await askProviders(affected, async (provider, own) => {
    const [deleted, nodes] = await Promise.all([
      selectNodes(run, provider, leaving),
      selectNodes(run, provider, created),
    ]);
    if (deleted.length + nodes.length === 0) return;
    await provider.manager?.assertReady({ ...own, castle: { ...run.castle, nodes } }, deleted);
  });
}

/**
 * Deletes the machines of these nodes, which must have left etcd. Adopted disks are kept.
 * @param step the step that reports the progress
 * @returns the names of those that existed
 */
export async function deleteMachines(
  run: CastleRun,
  step: string,
  nodes: readonly CastleNode[],
): Promise<readonly string[]> {
  assertPlanned(run, "delete-machine", nodes);
  await keepAdoptedDisks(run, nodes);
  return askProviders(run, async (provider, own) => {
    const deleted = await selectNodes(run, provider, nodes);
    if (deleted[0] === undefined) return [];
    if (provider.manager === undefined) throw unmanagedError("delete", deleted[0]);
    return provider.manager.remove(
      own,
      step,
      deleted.map(({ name }) => name),
    );
  });
}

/** The pending change that requires the node's machine to be powered off. */
export async function planMachineChange(
  run: CastleRun,
  node: CastleNode,
  options: ChangeOptions = {},
): Promise<ResourceChange | undefined> {
  const { provider, run: own } = await getShare(run, node);
  return provider.manager?.planChange(own, node, options);
}

/** @throws CastleError infra/machine-locked, infra/preflight */
export async function assertMachineRestartable(run: CastleRun, node: CastleNode): Promise<void> {
  const { provider, run: own } = await getShare(run, node);
  await provider.manager?.assertRestartable(own, node);
}

/**
 * Attaches or grows the data disk of a node that has no configuration yet, because the volumes are needed before
 * `rollChanges` reaches such a node. Nothing runs on it, so its power is cut.
 * @param machines resolves once `ensureMachines` has ended
 */
export async function updateEmptyMachine(
  run: CastleRun,
  node: CastleNode,
  machines: Promise<unknown>,
): Promise<void> {
  if (node.storage === undefined) return;
  const change = await planMachineChange(run, node);
  if (change?.machine === undefined || !change.attributes.includes("disk")) return;
  await machines;
  const { provider, run: own } = await getShare(run, node);
  const { manager } = provider;
  if (manager === undefined) throw unmanagedError("restart", node);
  const step = { id: `restart-${change.address}`, title: `${change.title}: ${describeChange(change)}` };
  await runStep(run.report, step, () => manager.reset(own, node));
}

/**
 * Downloads the Talos image for new machines to the hosts. Existing machines are not changed and do not need it, so a
 * failure is only a warning.
 */
export async function updateImage(run: CastleRun): Promise<void> {
  const { castle, report, signal } = run;
  if (listPhysical(castle).length === castle.nodes.length) return;
  try {
    await runStep(report, { id: "machines", title: "Talos image for new machines" }, async () => {
      await askProviders(run, ({ manager }, own) => manager?.updateImage(own));
      return { detail: castle.talos.version };
    });
  } catch (error) {
    if (!isFailure(error) || signal.aborted) throw error;
    const message = `The hosts could not download the Talos ${castle.talos.version} image: ${error.message}`;
    report({ type: "warning", message, hint: "run castle up to retry" });
  }
}

/**
 * Checks that no host responds at the addresses of missing machines, or at the VIP of a cluster without control planes.
 */
export async function assertAddressesFree(run: CastleRun, nodes: readonly CastleNode[]): Promise<void> {
  const { castle, infrastructure } = run;
  const machines = await listMachines(run);
  const exists = (vmid: number) => machines.some((machine) => machine.vmid === vmid);
  const missing = nodes.filter(({ vmid }) => !exists(vmid));
  const anyControlPlane = controlPlanes(castle).some(
    ({ metal, vmid }) => metal !== undefined || exists(vmid),
  );
  const wanted = [
    ...missing.map(({ name, address }) => ({ who: name, address })),
    ...(anyControlPlane || castle.network.vip === undefined
      ? []
      : [{ who: "the VIP", address: castle.network.vip }]),
  ];
  const taken = await findOccupants(infrastructure, wanted);
  if (taken.length > 0) throw addressTakenError(taken, "choose other addresses in castle.yaml");
}
