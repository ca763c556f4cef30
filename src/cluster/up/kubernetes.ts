import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { API_PORT, controlPlanes, apiAddress, describeApiAddress } from "../../spec/control-planes.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { apiAnswers } from "../../clients/kubernetes/api-probe.ts";
import { type ClusterNode, createClusterReader } from "../../clients/kubernetes/cluster.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { poll, tryPoll } from "../../support/poll.ts";
import type { Secret } from "../../support/secret.ts";
import { downloadKubeconfig } from "../../clients/talos/kubeconfig.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { omitAbsent } from "../infrastructure/physical/absent-nodes.ts";
import { describeKubelet } from "./kubelets.ts";
import type { NodeClients } from "../infrastructure/node-clients.ts";
import { ignoreFailure, ignoreUnreachableApi } from "../../support/errors/failure.ts";
import { getServiceHistory } from "../../clients/talos/service-history.ts";
import { firstSuccess } from "../../support/errors/first-success.ts";
import { formatCount } from "../../support/format.ts";

/** Kubernetes gets this multiple of the run's timeout, because a slow Proxmox cluster first has to pull its images. */
const PULL_TIMEOUT_FACTOR = 2;

/** Waits until the Kubernetes API responds at the address that the nodes use. */
export async function waitForApi({ castle, infrastructure, signal, ...run }: CastleRun): Promise<void> {
  const timeout = PULL_TIMEOUT_FACTOR * run.timeout;
  const { host, port } = await infrastructure.reach(apiAddress(castle), API_PORT);
  await poll(async () => ((await apiAnswers(host, port, 1_000, signal)) ? true : undefined), {
    interval: 250,
    timeout,
    signal,
    onTimeout: () =>
      new CastleError("lifecycle/timed-out", {
        message: `The Kubernetes API did not respond on ${describeApiAddress(castle)} within ${timeout / 1000} s`,
        hint: "castle status shows the control planes; castle talosctl -- service etcd, and -- containers -k",
      }),
  });
}

/** The administrator's kubeconfig from any control plane; its server is `apiAddress`. */
export async function fetchKubeconfig(run: CastleRun, clients: NodeClients): Promise<Secret> {
  const planes = controlPlanes(run.castle);
  const timeout = PULL_TIMEOUT_FACTOR * run.timeout;
  const download = async (node: CastleNode) =>
    downloadKubeconfig(await clients.trusted(node), { signal: run.signal, deadline: 5_000 });
  let last = "";
  const attempt = () =>
    firstSuccess(planes.map(download), (failures) => {
      last = failures.map(({ message }) => message).join("; ");
    });
  return poll(attempt, {
    interval: 250,
    timeout,
    signal: run.signal,
    onTimeout: () =>
      new CastleError("lifecycle/timed-out", {
        message: `No control plane generated a kubeconfig within ${timeout / 1000} s: ${last}`,
        hint: "castle status",
      }),
  });
}

/** The kubelet's error if containerd failed to load its CRI plugin. */
const CONTAINERD_HALF_STARTED = "unknown service runtime.v1.RuntimeService";

/**
 * A kubelet renews its lease before it posts its first status, which is often NotReady. It compares the status every
 * 10 s, and Kubernetes 1.32.0 to 1.32.2 post nothing if it is unchanged, so the lease is trusted after this long.
 */
const STATUS_DELAY_MS = 20_000;

/**
 * Waits until every node of the spec is Ready in Kubernetes, and its kubelet has reported that since it was started:
 * after a power cut, and in a cluster from a backup, the nodes appear Ready long before they are.
 * @param keepsNames the command configures no node, so one with another name would be awaited in vain
 * @throws CastleError lifecycle/timed-out with the kubelets' errors; lifecycle/not-started
 */
export async function allNodesReady(
  run: CastleRun,
  clients: NodeClients,
  api: KubernetesApi,
  { keepsNames = false } = {},
): Promise<{ detail: string }> {
  const { castle, report, signal } = omitAbsent(run);
  const timeout = PULL_TIMEOUT_FACTOR * run.timeout;
  const cluster = createClusterReader(api);
  let notReady: readonly NodeNotReady[] = castle.nodes.map((node) => ({
    node,
    why: `${node.name}: the API did not respond`,
  }));
  const started = new Map<string, Date>();
  const isAwake = async (node: CastleNode, reported: Date | undefined) => {
    const since = started.get(node.name) ?? (await findKubeletStart(run, clients, node));
    if (since !== undefined) started.set(node.name, since);
    return since !== undefined && (reported ?? 0) > since;
  };
  const firstRenewed = new Map<string, number>();
  const hasPosted = ({ name }: CastleNode, posted: Date | undefined, renewed = new Date(0)) => {
    const first = firstRenewed.get(name) ?? renewed.getTime();
    firstRenewed.set(name, first);
    // The time of a status is rounded down to seconds.
    const isNew = (posted?.getTime() ?? 0) + 1_000 > (started.get(name)?.getTime() ?? 0);
    return isNew || renewed.getTime() - first >= STATUS_DELAY_MS;
  };
  const check = async () => {
    const answers = await Promise.all([cluster.nodes(signal), cluster.reports(signal)]).catch(
      ignoreUnreachableApi,
    );
    if (answers === undefined) return undefined;
    const [nodes, reports] = answers;
    const states = await Promise.all(
      castle.nodes.map(async (node) => {
        const unready = whyNotReady(node, nodes);
        const [renewed, found] = [reports.get(node.name), nodes.find(({ name }) => name === node.name)];
        if (
          unready === undefined &&
          (await isAwake(node, renewed)) &&
          hasPosted(node, found?.posted, renewed)
        )
          return undefined;
        const others = nodes.filter(({ name, address }) => address === node.address && name !== node.name);
        for (const { name } of keepsNames ? others : [])
          if (await isAwake(node, reports.get(name))) throw renamedError(node, name);
        return unready ?? { node, why: `${node.name}: its kubelet has not reported since it was started` };
      }),
    );
    notReady = states.filter((state) => state !== undefined);
    const done = castle.nodes.length - notReady.length;
    const message = `${done} of ${castle.nodes.length}`;
    report({ type: "progress", id: "nodes", message, done, total: castle.nodes.length });
    return notReady.length === 0 ? true : undefined;
  };
  const pace = { interval: 250, maxInterval: 1_000, timeout, signal };
  if (await tryPoll(check, pace)) return { detail: formatCount(castle.nodes.length, "node") };
  const reports = await Promise.all(notReady.map(({ node }) => describeKubelet(run, clients, node)));
  throw new CastleError("lifecycle/timed-out", {
    message: `Not all nodes were Ready within ${timeout / 1000} s: ${[...notReady.map(({ why }) => why), ...reports].join("; ")}`,
    hint: hintForNotReady(notReady, reports),
  });
}

function renamedError({ name }: CastleNode, actual: string): CastleError {
  return new CastleError("lifecycle/not-started", {
    message: `${name} is running, but under the name ${actual}`,
    hint: "if this checkout is outdated, run git pull; otherwise castle plan shows the difference, and castle up renames the node",
    details: { node: name },
  });
}

/** Undefined: the node does not respond, or has not got that far. */
async function findKubeletStart(
  { signal }: Pick<CastleRun, "signal">,
  clients: NodeClients,
  node: CastleNode,
): Promise<Date | undefined> {
  const settings = { signal, deadline: 3_000 };
  const kubelet = await getServiceHistory(await clients.trusted(node), "kubelet", settings).catch(
    ignoreFailure,
  );
  // A node drops its oldest events, so a kubelet without a start event was started long ago.
  return kubelet === undefined ? undefined : (kubelet.started ?? new Date(0));
}

function hintForNotReady(notReady: readonly NodeNotReady[], reports: readonly string[]): string {
  const broken = notReady.filter((_, index) => reports[index]?.includes(CONTAINERD_HALF_STARTED));
  if (broken.length > 0) {
    const addresses = broken.map(({ node }) => node.address).join(",");
    return `containerd started without its CRI plugin and will not load it later: castle talosctl -- -n ${addresses} reboot`;
  }
  const node = notReady[0]?.node;
  return `castle talosctl -- -n ${node?.address} logs kubelet, and logs cri; castle kubectl -- describe node ${node?.name}`;
}

/** A node that is not Ready, and the reason from Kubernetes. */
interface NodeNotReady {
  readonly node: CastleNode;
  readonly why: string;
}

function whyNotReady(node: CastleNode, nodes: readonly ClusterNode[]): NodeNotReady | undefined {
  const { name } = node;
  const registered = nodes.find((candidate) => candidate.name === name);
  if (registered === undefined) return { node, why: `${name} has not registered` };
  return registered.ready ? undefined : { node, why: `${name}: ${registered.reason ?? "not Ready"}` };
}
