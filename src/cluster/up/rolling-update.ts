import type { ChangeRun } from "../change/change.ts";
import { runStep } from "../../support/journal/step.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { CastleConfigs } from "../../clients/talos/config.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";
import { findVipHolder, interruptionOrder } from "../infrastructure/vip-holder.ts";
import { type ChangeContext, changeNode } from "../node/change-node.ts";
import { type NodeChange, describeNodeChange, planNodeChange } from "../node/node-change.ts";
import { listChecks, readPassedChecks, waitForChecks, waitUntilSettled } from "../node/node-health.ts";
import { withKubeletRestarts } from "./kubelets.ts";

/** Milliseconds without an improvement after which an unhealthy node counts as broken, not as starting. */
const QUIET_PERIOD_MS = 30_000;

export interface RollContext extends ChangeContext {
  readonly run: ChangeRun;
  readonly configs: CastleConfigs["nodes"];
  /** Milliseconds; 30 000 by default. */
  readonly quietPeriod?: number;
  /** May refuse before the first node is changed. */
  readonly beforeChanges?: () => Promise<void>;
}

/** Numbers of nodes. */
export interface RollResult {
  readonly changed: number;
  readonly deferred: number;
}

/**
 * Updates configured nodes to the spec, one at a time. The cluster need not be healthy, because the change may be the
 * fix: it only must not get worse.
 * @param nodes all by default; the control planes that are not among them must be up to date
 */
export async function rollChanges(
  context: RollContext,
  nodes: readonly CastleNode[] = context.run.castle.nodes,
): Promise<RollResult> {
  const { run, clients, configs } = context;
  const plan = (node: CastleNode) => planNodeChange(run, clients, node, { config: configs.get(node.name) });
  const found = await Promise.all(
    nodes.map(async (node) => {
      const change = await plan(node);
      warnOfDeferred(run, node, change);
      return { ...change, node };
    }),
  );
  const due = found.flatMap(({ node, restarts, config }) => (restarts || config !== undefined ? [node] : []));
  const result = {
    changed: due.length,
    deferred: found.filter(({ deferred }) => deferred !== undefined).length,
  };
  if (due.length === 0) return result;
  // In turn, because both may ask.
  await context.beforeChanges?.();
  await run.recheck?.();
  // Each change would wait for a node whose kubelet has stopped.
  const outdated = new Set(await withKubeletRestarts(run, clients, () => orderNodes(context, due)));
  for (const node of outdated) {
    const change = await plan(node);
    const step = describeNodeChange(node, change);
    await runStep(run.report, step, async () => {
      await waitForUpdated(context, node, outdated, step.id);
      return changeNode(context, node, change, step.id);
    });
    outdated.delete(node);
  }
  return result;
}

/**
 * Gives a machine the guest agent's device if the spec or its running Talos has the extension, and removes it otherwise.
 * Other changes that wait for a restart of the machine are applied with it.
 * @param force adds the device for a system that is about to boot
 */
export async function syncGuestAgent(
  run: CastleRun,
  clients: NodeClients,
  node: CastleNode,
  force = false,
): Promise<void> {
  const change = await planNodeChange(run, clients, node, { forceGuestAgent: force });
  if (change.machine?.attributes.includes("agent") !== true) return;
  const step = describeNodeChange(node, change);
  await runStep(run.report, step, () => changeNode({ run, clients }, node, change, step.id));
}

/** Unhealthy nodes come first, and the holder of the VIP is the last control plane. */
export async function orderNodes(
  { run, clients, quietPeriod = QUIET_PERIOD_MS }: Omit<RollContext, "configs">,
  nodes: readonly CastleNode[],
): Promise<readonly CastleNode[]> {
  const [first] = nodes;
  if (first === undefined) return [];
  const step = { id: `examine-${first.name}`, title: "Health recorded before the change" };
  const { countFailing } = await runStep(run.report, step, async () => {
    const passed = await waitUntilSettled(run, clients, quietPeriod);
    const failing = nodes.map((node) => listChecks(node).length - (passed.get(node.name)?.length ?? 0));
    const names = nodes.filter((_, index) => failing[index] !== 0).map(({ name }) => name);
    return {
      countFailing: (node: CastleNode) => failing[nodes.indexOf(node)] ?? 0,
      ...(names.length === 0 ? {} : { detail: `not healthy: ${names.join(", ")}` }),
    };
  });
  const holder = nodes.length < 2 ? undefined : await findVipHolder(run, clients);
  return interruptionOrder(nodes, holder?.name).toSorted(
    (one, other) => countFailing(other) - countFailing(one),
  );
}

/**
 * Waits until the nodes that already match the spec pass every check that this one passes. Otherwise each new run of a
 * harmful spec would break one more node. A control plane does not wait for workers, which depend on it.
 */
async function waitForUpdated(
  { run, clients }: RollContext,
  node: CastleNode,
  outdated: ReadonlySet<CastleNode>,
  step: string,
): Promise<void> {
  const passed = (await readPassedChecks(run, clients)).get(node.name) ?? [];
  const required = (other: CastleNode) =>
    outdated.has(other) || (other.role === "worker" && node.role !== "worker") ? [] : passed;
  const hint = `a node that matches castle.yaml is less healthy than ${node.name}: correct castle.yaml, or fix that node (castle doctor), and run castle up`;
  await waitForChecks(run, clients, { required, stablePeriod: 0, step, hint });
}

function warnOfDeferred({ castle, report }: CastleRun, { name }: CastleNode, change: NodeChange): void {
  const { talos, deferred, differences, plainVolumes } = change;
  if (talos !== castle.talos.version) {
    report({
      type: "warning",
      message: `${name} needs an upgrade: it runs Talos ${talos}, but castle.yaml specifies ${castle.talos.version}`,
      hint: "castle upgrade",
    });
  }
  if (plainVolumes.length > 0) {
    report({
      type: "warning",
      message: `${name} stores ${plainVolumes.join(", ")} unencrypted, because Talos encrypts a partition only when creating it`,
      hint: `castle backup, then castle replace ${name}, which discards the node's system disk`,
    });
  }
  if (deferred === undefined) return;
  report({
    type: "warning",
    message: `${name} was not reconfigured: ${deferred} (${differences.map(({ path }) => path).join(", ")})`,
    hint: `revert disks.encryption or the VolumeConfig patch; or castle replace ${name}, which discards the node's system disk`,
  });
}
