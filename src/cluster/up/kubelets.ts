import { ignoreUnreachableApi } from "../../support/errors/failure.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { type Cluster, createClusterReader } from "../../clients/kubernetes/cluster.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { tryPoll } from "../../support/poll.ts";
import { measureSkew } from "../../clients/talos/clock.ts";
import { kubePrismStatuses } from "../../clients/talos/kinds.ts";
import { getResource } from "../../clients/talos/resources.ts";
import { restartService, getService, startService } from "../../clients/talos/services.ts";
import { hasEnded } from "../../clients/talos/service-state.ts";
import { machineState, runsServices } from "../../clients/talos/stage.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";
import { logLines } from "../../clients/talos/logs.ts";
import { findLastError } from "../../clients/talos/last-error.ts";

const ADMISSION_TIMEOUT_MS = 600_000;
/** Milliseconds for a node to notice an API server. */
const KUBE_PRISM_TIMEOUT_MS = 60_000;
/**
 * Milliseconds after which KubePrism (Talos 1.14) rechecks API servers that did not respond. It reports the result up
 * to 5 s later.
 */
const KUBE_PRISM_PERIOD_MS = 20_000;
const KUBE_PRISM = "k8s-loadbalancer";
/** Milliseconds. Talos kills a kubelet that does not stop within ten seconds. */
const RESTART_TIMEOUT_MS = 120_000;

/**
 * Restarts kubelets that started before the API. Their request for a certificate fails and is repeated only after 2, 4,
 * 8, 16 and 32 s, and their list of services after up to 30 s. So once the cluster accepts nodes, the kubelets that
 * have not registered yet are restarted, once. Best effort: errors are ignored; `allNodesReady` reports the outcome.
 */
export async function restartLateKubelets(
  clients: NodeClients,
  late: readonly CastleNode[],
  signal: AbortSignal,
): Promise<void> {
  await Promise.allSettled(late.map((node) => restartKubelet(clients, node, signal)));
}

/**
 * Waits until the cluster accepts nodes, or the signal fires. Never throws.
 * @returns the nodes that have not registered by then
 */
export async function waitForAdmission(
  run: Pick<CastleRun, "castle">,
  api: KubernetesApi,
  signal: AbortSignal,
): Promise<readonly CastleNode[]> {
  const cluster = createClusterReader(api);
  const pace = { interval: 250, timeout: ADMISSION_TIMEOUT_MS, signal };
  return (await tryPoll(() => findUnregisteredNodes(run, cluster, signal), pace).catch(() => [])) ?? [];
}

/** The nodes that have not registered; undefined while the cluster does not accept nodes yet. */
async function findUnregisteredNodes(
  { castle }: Pick<CastleRun, "castle">,
  cluster: Cluster,
  signal: AbortSignal,
): Promise<readonly CastleNode[] | undefined> {
  try {
    if (!(await cluster.admitsNodes(signal))) return undefined;
    const registered = new Set((await cluster.nodes(signal)).map(({ name }) => name));
    return castle.nodes.filter(({ name }) => !registered.has(name));
  } catch (error) {
    return ignoreUnreachableApi(error);
  }
}

/**
 * Waits until the node itself can reach the API, because a kubelet that starts earlier would fail again. One that is
 * still being pulled or prepared has no backoff yet, and is not restarted.
 */
async function restartKubelet(clients: NodeClients, node: CastleNode, signal: AbortSignal): Promise<void> {
  const client = await clients.trusted(node);
  const skew = await measureSkew(client, { signal });
  const canReachApi = async () => {
    const prism = await getResource(client, kubePrismStatuses, KUBE_PRISM, { signal });
    if (prism?.spec.healthy === true) return true;
    if (skew === undefined || prism?.created === undefined) return undefined;
    const age = Date.now() + skew - prism.created.getTime();
    return age > KUBE_PRISM_PERIOD_MS + 1_000 ? true : undefined;
  };
  if (!(await tryPoll(canReachApi, { interval: 250, timeout: KUBE_PRISM_TIMEOUT_MS, signal }))) return;
  const kubelet = await getService(client, "kubelet", { signal });
  // Without the signal: an interrupted restart would leave the node without a kubelet.
  if (kubelet?.state === "Running") await restartService(client, "kubelet", { deadline: RESTART_TIMEOUT_MS });
}

/** Milliseconds between checks of all nodes. */
const POLL_INTERVAL_MS = 3_000;
/** Milliseconds for one node, which may be dead. */
const CALL_TIMEOUT_MS = 5_000;

/**
 * Starts kubelets that have stopped permanently, until the signal fires. Talos does not restart a kubelet if its
 * restart was interrupted, for example because castle was killed, or if it was stopped twice at once. One that Talos is
 * about to start looks the same for a moment, so it has to be stopped in two consecutive checks.
 */
export async function startStoppedKubelets(
  { castle, report }: Pick<CastleRun, "castle" | "report">,
  clients: Pick<NodeClients, "trusted">,
  signal: AbortSignal,
  interval = POLL_INTERVAL_MS,
): Promise<void> {
  const stopped = new Set<string>();
  const check = async (node: CastleNode) => {
    const client = await clients.trusted(node);
    const settings = { signal, deadline: CALL_TIMEOUT_MS };
    const kubelet = await getService(client, "kubelet", settings);
    if (kubelet === undefined || !hasEnded(kubelet)) stopped.delete(node.name);
    else if (!stopped.has(node.name)) stopped.add(node.name);
    else {
      stopped.delete(node.name);
      // A reboot, a shutdown, and a reset stop the kubelet and then the pods, which it would start again.
      const { stage } = await machineState(client, settings);
      if (!runsServices(stage)) return;
      await startService(client, "kubelet", settings);
      report({
        type: "warning",
        message: `${node.name}: its kubelet had stopped (${kubelet.message}) and was restarted`,
      });
    }
  };
  const checkAll = async () => {
    // The wait for Ready nodes reports nodes that do not respond.
    await Promise.allSettled(castle.nodes.map(check));
  };
  await tryPoll(checkAll, { interval, timeout: Infinity, signal }).catch(() => undefined);
}

/** Runs `startStoppedKubelets` until `work` has ended. */
export async function withKubeletRestarts<T>(
  run: Pick<CastleRun, "castle" | "report" | "signal">,
  clients: Pick<NodeClients, "trusted">,
  work: () => Promise<T>,
): Promise<T> {
  const ended = new AbortController();
  const restarts = startStoppedKubelets(run, clients, AbortSignal.any([run.signal, ended.signal]));
  try {
    return await work();
  } finally {
    ended.abort();
    await restarts;
  }
}

/** Lines of the log to read: a failed start logs its reason at the end. */
const LOG_TAIL_LINES = 60;

/**
 * Describes the kubelet of a node that is not Ready: its state and why its last start failed. Only for the error after
 * a wait. Never throws: a node that does not respond is described as such.
 */
export async function describeKubelet(
  run: CastleRun,
  clients: NodeClients,
  node: CastleNode,
): Promise<string> {
  const settings = { signal: run.signal, deadline: CALL_TIMEOUT_MS };
  try {
    const client = await clients.trusted(node);
    const kubelet = await getService(client, "kubelet", settings);
    const lines = await logLines(client, "kubelet", { ...settings, tail: LOG_TAIL_LINES });
    const state = kubelet === undefined ? "not started" : `${kubelet.state}, ${kubelet.health}`;
    const lastError = findLastError(lines);
    return `kubelet of ${node.name} is ${state}${lastError === undefined ? "" : `: ${lastError}`}`;
  } catch (error) {
    return `kubelet of ${node.name} could not be queried: ${error instanceof Error ? error.message : String(error)}`;
  }
}
