import { ignoreFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import { machineAddress } from "../../clients/machines/address.ts";
import { describeChange } from "../../clients/machines/plan.ts";
import { assessStep } from "../../cluster/infrastructure/quorum/plan.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { hasGuestAgent } from "../../spec/driver.ts";
import { describeMaintenance, groupByHost } from "../../spec/maintenance.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { withClusterAccess, type ClusterAccess } from "../../cluster/infrastructure/cluster-access.ts";
import { findMember, readEtcdMembership } from "../../cluster/infrastructure/etcd/membership.ts";
import { planMachineChange } from "../../cluster/infrastructure/machines.ts";
import { assertNoMaintenance, findMaintenance } from "../../cluster/infrastructure/maintenance.ts";
import { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { findVipHolder, interruptionOrder } from "../../cluster/infrastructure/vip-holder.ts";
import { getNode } from "../nodes/replace.ts";
import { changeNode, uncordonLeftovers } from "../../cluster/node/change-node.ts";
import { type NodeChange, planNodeChange } from "../../cluster/node/node-change.ts";
import { listChecks, waitForChecks } from "../../cluster/node/node-health.ts";
import { orderNodes } from "../../cluster/up/rolling-update.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { assertConfigured, checkStartable } from "./start-nodes.ts";

/** Milliseconds without an improvement after which a node counts as unhealthy. It is restarted either way. */
const QUIET_PERIOD_MS = 3_000;

export interface RebootPlan {
  readonly nodes: readonly CastleNode[];
  readonly notes: readonly string[];
}

/**
 * @param names empty: all nodes that are not in maintenance
 * @throws CastleError lifecycle/no-such-node, lifecycle/in-maintenance, lifecycle/not-started
 */
export async function planReboot(run: CastleRun, names: readonly string[]): Promise<RebootPlan> {
  const { castle } = run;
  const named = names.map((name) => getNode(run, name));
  const maintenance = await findMaintenance(run);
  assertNoMaintenance(
    new Map([...maintenance].filter(([name]) => named.some((node) => node.name === name))),
    "reboot",
  );
  const wanted =
    named.length > 0 ? [...new Set(named)] : castle.nodes.filter(({ name }) => !maintenance.has(name));
  return withClusterAccess(run, async ({ clients, power }) => {
    for (const node of wanted) await assertRebootable(run, { clients, power }, node);
    const [holder, ...notes] = await Promise.all([
      findVipHolder(run, clients),
      ...wanted.map((node) => describeEffects(run, clients, node)),
    ]);
    const skipped =
      named.length === 0 && maintenance.size > 0
        ? [`${describeMaintenance(groupByHost(maintenance))}, and stays off`]
        : [];
    return { nodes: interruptionOrder(wanted, holder?.name), notes: [...skipped, ...notes.flat()] };
  });
}

/** A machine that is off is started, but its node cannot become healthy while the rest of the cluster is down. */
async function assertRebootable(
  run: CastleRun,
  { clients, power }: Pick<ClusterAccess, "clients" | "power">,
  node: CastleNode,
): Promise<void> {
  const state = await power.state(node);
  if (state === "missing") await checkStartable(run, [node]);
  if (state !== "stopped") return assertConfigured(run, node);
  if ((await readEtcdMembership(run, clients)) !== undefined) return;
  throw new CastleError("lifecycle/not-started", {
    message: `${node.name} is off, and etcd has no quorum or no control plane is reachable`,
    hint: "castle start",
  });
}

async function describeEffects(
  run: CastleRun,
  clients: NodeClients,
  node: CastleNode,
): Promise<readonly string[]> {
  const { machine } = await planRestart(run, clients, node);
  const membership = node.role === "worker" ? undefined : await readEtcdMembership(run, clients);
  const member = membership && findMember(membership, node);
  const step = member && assessStep(membership.electorate, { kind: "interrupt", member: member.id });
  return [
    ...(step === undefined || step.verdict === "safe"
      ? []
      : [`${node.name}${step.verdict === "refused" ? " cannot restart now" : ""}: ${step.reason}`]),
    ...(machine === undefined
      ? []
      : [`${node.name} also gets its pending change from castle.yaml: ${describeChange(machine)}`]),
  ];
}

/** Its machine configuration stays as it is. A node that hangs is restarted too. */
async function planRestart(run: CastleRun, clients: NodeClients, node: CastleNode): Promise<NodeChange> {
  const change = await planNodeChange(run, clients, node, {}).catch(ignoreFailure);
  if (change !== undefined) return { ...change, restarts: true };
  // It may run the guest agent, and then does not boot without the device.
  const withoutAgent = await planMachineChange(run, node, { guestAgent: false });
  const guestAgent = hasGuestAgent(node) || withoutAgent?.attributes.includes("agent") === true;
  const machine = await planMachineChange(run, node, { guestAgent });
  const unchanged = { differences: [], config: undefined, deferred: undefined, plainVolumes: [] };
  return { talos: run.castle.talos.version, guestAgent, machine, ...unchanged, restarts: true };
}

/**
 * Restarts nodes one at a time, as `up` does for a change.
 * @returns them in the order of their restarts
 * @throws CastleError lifecycle/quorum, lifecycle/drain-blocked, lifecycle/timed-out
 */
export function rebootNodes(run: CastleRun, nodes: readonly CastleNode[]): Promise<readonly CastleNode[]> {
  return withClusterAccess(run, async ({ clients }) => {
    const context = { run, clients, quietPeriod: QUIET_PERIOD_MS, hint: "castle doctor shows the cause" };
    const ordered = await orderNodes(context, nodes);
    for (const node of ordered) {
      const step = `restart-${machineAddress(node.name)}`;
      await runStep(run.report, { id: step, title: `${node.name}: restarted` }, async () => {
        const result = await changeNode(context, node, await planRestart(run, clients, node), step);
        // A node that hung had no checks to pass again.
        const required = (other: CastleNode) => (other === node ? listChecks(node) : []);
        await waitForChecks(run, clients, { required, stablePeriod: 0, step, hint: context.hint });
        return result;
      });
    }
    await uncordonLeftovers(run);
    return ordered;
  });
}
