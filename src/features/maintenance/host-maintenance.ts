import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Nodes } from "../../clients/kubernetes/model/core.ts";
import { find } from "../../clients/kubernetes/model/read.ts";
import {
  formatQuorum,
  getQuorumStatus,
  hasQuorum,
  type QuorumStatus,
  type Voter,
} from "../../cluster/infrastructure/quorum/quorum-status.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { adviseEndingMaintenance, describeMaintenance, groupByHost } from "../../spec/maintenance.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { patchNode, returnToService, unmarkMaintenance } from "../../cluster/node/drain/cordon.ts";
import {
  queryRunningCluster,
  withApiRetry,
  withClusterAccess,
} from "../../cluster/infrastructure/cluster-access.ts";
import { withDirectApi } from "../../cluster/infrastructure/direct-api.ts";
import { findMember, readEtcdMembership } from "../../cluster/infrastructure/etcd/membership.ts";
import { listMachines } from "../../cluster/infrastructure/machines.ts";
import { findMaintenance } from "../../cluster/infrastructure/maintenance.ts";
import { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { getShare } from "../../cluster/infrastructure/providers.ts";
import { SHUTDOWN_TIMEOUT_MS } from "../../cluster/node/change-node.ts";
import type { ExaminationSources } from "../../cluster/examination/examine-castle.ts";
import { assertAllOff, shutDownNode } from "./shut-down-node.ts";
import { startNodes } from "./start-nodes.ts";
import { takeDown } from "../../cluster/node/drain/take-down.ts";
import { forgetBaseline, loadBaseline, storeBaseline } from "./stored-baseline.ts";
import { waitForRecovery } from "../../cluster/node/drain/recovery.ts";
import { resolveNodeName } from "../../spec/node-names.ts";
import { isReady } from "../../clients/kubernetes/model/meta.ts";
import { findOwner, type Pod } from "../../clients/kubernetes/model/pod.ts";
import { isMovable } from "../../clients/kubernetes/node-removal.ts";
import {
  isStranded,
  listPinnedVolumes,
  type Placement,
  readPlacement,
} from "../../cluster/node/drain/placement.ts";
import { MAINTENANCE_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import type { Outage } from "./documents.ts";

export interface HostPlan {
  readonly host: string;
  /** Those whose machines are there now, which castle.yaml may place elsewhere. */
  readonly nodes: readonly CastleNode[];
  readonly isInMaintenance: boolean;
}

/** @param name a host of the hypervisor, or a physical node @throws CastleError command/usage */
export async function findHost(run: CastleRun, name: string): Promise<HostPlan> {
  const { castle } = run;
  const [machines, maintenance] = await Promise.all([listMachines(run), findMaintenance(run)]);
  // High availability may have moved a machine since its host went into maintenance.
  const locate = (node: CastleNode) =>
    maintenance.get(node.name) ?? machines.find(({ vmid }) => vmid === node.vmid)?.host ?? node.host;
  const hosts = [...new Set([...castle.hypervisor.hosts, ...castle.nodes.map(locate)])];
  const node = castle.nodes.find((one) => one.name === resolveNodeName(castle, name));
  const host = hosts.find((one) => one.toLowerCase() === name.toLowerCase()) ?? (node?.metal && locate(node));
  if (host === undefined) {
    throw new CastleError("command/usage", {
      message:
        node === undefined
          ? `Cluster ${castle.name} has no host ${JSON.stringify(name.slice(0, 70))}`
          : `${node.name} is a node on the host ${locate(node)}`,
      hint:
        node === undefined
          ? `specify one of ${hosts.join(", ")}`
          : `specify the host, or restart only this node: castle reboot ${node.name}`,
    });
  }
  const nodes = castle.nodes.filter((node) => locate(node) === host);
  return { host, nodes, isInMaintenance: nodes.some((node) => maintenance.has(node.name)) };
}

export interface MaintenancePlan extends HostPlan {
  /** etcd without these nodes. */
  readonly quorum: QuorumStatus;
  readonly outages: readonly Outage[];
}

/** @throws CastleError command/usage, lifecycle/quorum, kubernetes/unreachable */
export async function planMaintenance(run: CastleRun, name: string): Promise<MaintenancePlan> {
  const plan = await findHost(run, name);
  const quorum = await withClusterAccess(run, ({ clients }) => assertQuorumWithout(run, clients, plan));
  const names = plan.nodes.map((node) => node.name);
  const placement = await withApiWithout(run, plan, (api) => readPlacement(api, run.signal));
  return { ...plan, quorum, outages: listOutages(placement, names) };
}

/** A control plane in maintenance does not count even while it runs, because its host may go down at any time. */
async function assertQuorumWithout(
  run: CastleRun,
  clients: NodeClients,
  { host, nodes }: HostPlan,
): Promise<QuorumStatus> {
  const [membership, all] = await Promise.all([readEtcdMembership(run, clients), findMaintenance(run)]);
  const others = groupByHost(all).filter((other) => other.host !== host);
  if (membership === undefined) {
    throw new CastleError("lifecycle/quorum", {
      message: `${host} cannot go into maintenance: etcd has no quorum, or no control plane is reachable`,
      hint: "castle status shows which machines are off, and castle start starts them",
    });
  }
  const leaving = run.castle.nodes.filter((node) => nodes.includes(node) || all.has(node.name));
  const countWithout = (absent: readonly CastleNode[], isHealthy: (voter: Voter) => boolean) => {
    const ids = new Set(absent.map((node) => findMember(membership, node)?.id));
    const voters = membership.electorate.voters.map((voter) => ({
      id: voter.id,
      healthy: isHealthy(voter) && !ids.has(voter.id),
    }));
    return getQuorumStatus({ voters, learners: [] });
  };
  const quorum = countWithout(leaving, ({ healthy }) => healthy);
  if (hasQuorum(quorum)) return quorum;
  const isEverPossible = hasQuorum(countWithout(nodes, () => true));
  const otherwise =
    others.length > 0
      ? adviseEndingMaintenance(others)
      : "first recover the control planes that do not respond: castle status";
  throw new CastleError("lifecycle/quorum", {
    message: `${host} cannot go into maintenance: etcd would lose its quorum (${formatQuorum(quorum)})${others.length === 0 ? "" : `; ${describeMaintenance(others)}`}`,
    hint: isEverPossible
      ? otherwise
      : "etcd depends on this host, so shut down the whole cluster: castle stop, and later castle start",
    details: { host, during: quorum },
  });
}

function withApiWithout<T>(
  run: CastleRun,
  { nodes }: HostPlan,
  work: (api: KubernetesApi) => Promise<T>,
): Promise<T> {
  const others = controlPlanes(run.castle).filter((node) => !nodes.includes(node));
  return withDirectApi(run, others, work);
}

/**
 * Takes a host's nodes out of service. If one cannot be drained, all of them go back into service.
 * @throws CastleError lifecycle/quorum, lifecycle/drain-blocked, lifecycle/still-running
 */
export function startMaintenance(run: CastleRun, plan: HostPlan): Promise<void> {
  const { nodes } = plan;
  return withClusterAccess(run, ({ clients }) =>
    withApiWithout(run, plan, async (api) => {
      let canCancel = !plan.isInMaintenance;
      const assertAllowed = () => assertQuorumWithout(run, clients, plan);
      try {
        await markHost(run, api, plan);
        await takeDown(
          { run, clients, api },
          { nodes, absence: "maintenance", assertAllowed },
          async (baseline) => {
            // A repeated command finds the nodes drained already.
            const stored = plan.isInMaintenance ? await loadBaseline(api, nodes, run.signal) : undefined;
            await withApiRetry(run, () => storeBaseline(api, stored ?? baseline, run.signal));
            canCancel = false;
            assertAllOff(
              await Promise.all(nodes.map((node) => shutDownNode(run, clients, node, SHUTDOWN_TIMEOUT_MS))),
            );
          },
        );
      } catch (error) {
        if (isFailure(error) && canCancel) await cancelMaintenance(run, api, plan).catch(ignoreFailure);
        throw error;
      }
    }),
  );
}

async function markHost(run: CastleRun, api: KubernetesApi, { host, nodes }: HostPlan): Promise<void> {
  const { report, signal } = run;
  await runStep(report, { id: "maintenance", title: `${host}: marked` }, async () => {
    await setMarks(run, nodes, true);
    for (const { name } of nodes) {
      await withApiRetry(run, async () => {
        if ((await find(api, Nodes, { name, signal })) !== undefined)
          await patchNode(api, name, { annotations: { [MAINTENANCE_ANNOTATION]: host } }, signal);
      });
    }
  });
}

async function cancelMaintenance(
  run: CastleRun,
  api: KubernetesApi,
  { host, nodes }: HostPlan,
): Promise<void> {
  await runStep(run.report, { id: "cancel", title: `${host}: back in service` }, async () => {
    await setMarks(run, nodes, false);
    await returnToService(api, nodes, run.signal);
    await forgetBaseline(api, nodes, run.signal);
  });
}

/** Those of the nodes whose machines would get or lose the mark of a maintenance. */
export async function selectMarkChanges(
  run: CastleRun,
  nodes: readonly CastleNode[],
  isOn: boolean,
): Promise<readonly CastleNode[]> {
  const [machines, maintenance] = await Promise.all([listMachines(run), findMaintenance(run)]);
  return nodes.filter(
    ({ name, vmid }) => maintenance.has(name) !== isOn && machines.some((one) => one.vmid === vmid),
  );
}

async function setMarks(run: CastleRun, nodes: readonly CastleNode[], isOn: boolean): Promise<void> {
  for (const node of nodes) {
    const { provider, run: own } = await getShare(run, node);
    await provider.power?.setMaintenance(own, node, isOn);
  }
}

/**
 * Brings a host's nodes back. The marks are removed first, so that a node that never returns can be replaced.
 * @throws CastleError infra/host-offline, lifecycle/not-started, lifecycle/timed-out
 */
export async function endMaintenance(
  run: CastleRun,
  { host, nodes }: HostPlan,
  environment: ExaminationSources["environment"],
): Promise<void> {
  await runStep(run.report, { id: "maintenance", title: `${host}: marks removed` }, async () => {
    await setMarks(run, nodes, false);
    await queryRunningCluster(run, (api, signal) =>
      unmarkMaintenance(
        api,
        signal,
        nodes.map(({ name }) => name),
      ),
    );
  });
  await startNodes(run, nodes, environment);
  await withDirectApi(run, controlPlanes(run.castle), async (api) => {
    const baseline = await withApiRetry(run, () => loadBaseline(api, nodes, run.signal));
    if (baseline !== undefined) await waitForRecovery(run, api, baseline, "warning");
    await withApiRetry(run, () => forgetBaseline(api, nodes, run.signal));
  });
}

/** Considers volumes, taints and node selectors, but not the capacity of the remaining nodes. */
function listOutages({ pods, nodes, volumes }: Placement, leaving: readonly string[]): readonly Outage[] {
  const remaining = nodes.filter(
    (node) => !leaving.includes(node.metadata.name) && isReady(node) && !node.spec.unschedulable,
  );
  const explain = (pod: Pod) => {
    if (findOwner(pod) === undefined) return "it is deleted, and no controller recreates it";
    const pinned = listPinnedVolumes(pod, volumes, remaining);
    if (pinned.length > 0)
      return `its volume ${pinned.map(({ spec }) => spec.claimRef?.name).join(", ")} is on ${pod.spec.nodeName}`;
    return isStranded(pod, remaining) ? "no other node can run it" : undefined;
  };
  const outages = pods
    .filter((pod) => leaving.includes(pod.spec.nodeName ?? "") && isMovable(pod))
    .flatMap((pod) => {
      const { kind, name } = findOwner(pod) ?? { kind: "Pod", name: pod.metadata.name };
      const reason = explain(pod);
      return reason === undefined ? [] : { workload: `${kind} ${pod.metadata.namespace}/${name}`, reason };
    });
  return [...new Map(outages.map((outage) => [JSON.stringify(outage), outage])).values()];
}
