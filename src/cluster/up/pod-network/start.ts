import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreUnreachableApi } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { find } from "../../../clients/kubernetes/model/read.ts";
import { countPods, isObserved } from "../../../clients/kubernetes/model/rollout.ts";
import { DaemonSets, Deployments } from "../../../clients/kubernetes/model/workload.ts";
import { COREDNS, listReadyNodes } from "../../../clients/kubernetes/pod-network.ts";
import { listUnreadyPods } from "../../../clients/kubernetes/unready-pods.ts";
import type { Castle } from "../../../spec/castle.ts";
import { talosInstallsManifests } from "../../../spec/patch-facts.ts";
import { poll } from "../../../support/poll.ts";
import type { Secret } from "../../../support/secret.ts";
import { withApiRetry } from "../../infrastructure/cluster-access.ts";
import { omitAbsent } from "../../infrastructure/physical/absent-nodes.ts";
import { spreadNameServers } from "../spread-name-servers.ts";
import { installPodNetwork } from "../../platform/pod-network/install.ts";
import { describeBootstrap, findBootstrap } from "../../platform/pod-network/plan.ts";
import type { UpRun } from "../up-run.ts";

const STEP = { id: "pod-network", title: "Pod network" };

type NetworkRun = Pick<
  UpRun,
  "absentNodes" | "castle" | "charts" | "home" | "report" | "signal" | "snapshot" | "timeout"
>;

/**
 * Installs a pod network other than flannel, and waits until pods work.
 * @param waitForNodes resolves once every node is Ready, which is up to a minute earlier
 */
export async function startPodNetwork<Nodes>(
  run: NetworkRun,
  { api, kubeconfig }: { readonly api: KubernetesApi; readonly kubeconfig: Secret },
  waitForNodes: () => Promise<Nodes>,
): Promise<Nodes> {
  const { castle, report, signal } = run;
  const { nodes } = await runStep(report, STEP, async () => {
    const detail = hasBootstrap(castle)
      ? await installPodNetwork(run, { api, kubeconfig })
      : await announceWait(run, api);
    await waitUntil(run, api, async () => (await listReadyNodes(api, signal)).length > 0);
    const ready = await waitForNodes();
    if (castle.network.cni === "cilium") await waitUntil(run, api, () => areAgentsReady(run, api));
    if (castle.network.coreDns) {
      await spreadNameServers(run, api, Promise.resolve());
      await waitUntil(run, api, () => hasNameServer(api, signal));
    }
    return { nodes: ready, detail };
  });
  return nodes;
}

export function hasBootstrap(castle: Castle): boolean {
  return describeBootstrap(findBootstrap(castle)).length > 0;
}

async function announceWait(run: NetworkRun, api: KubernetesApi): Promise<string> {
  const { castle, home, report, signal } = run;
  if (run.snapshot !== undefined) return "from the backup";
  if (
    castle.bootstrap === undefined &&
    !talosInstallsManifests(castle) &&
    (await withApiRetry(run, () => listReadyNodes(api, signal))).length === 0
  ) {
    report({
      type: "warning",
      message:
        "Waiting for you to install a pod network: flannel is disabled, and network.bootstrap is not set",
      hint: `install it now with KUBECONFIG=${home.kubeconfig}, or add its manifests or chart to network.bootstrap and run castle up again`,
    });
  }
  return "your own";
}

async function areAgentsReady(run: NetworkRun, api: KubernetesApi): Promise<boolean> {
  const { castle, signal } = omitAbsent(run);
  const agents = await find(api, DaemonSets, { namespace: "kube-system", name: "cilium", signal });
  if (agents === undefined) return false;
  // Kubernetes may still list a node that is gone.
  const wanted = Math.min(agents.status.desiredNumberScheduled, castle.nodes.length);
  const { updated, kept, ready } = countPods(agents);
  return isObserved(agents) && updated + kept >= wanted && ready >= wanted;
}

/** CoreDNS is ready once its pod has an address and has reached the API through a Service. */
async function hasNameServer(api: KubernetesApi, signal: AbortSignal): Promise<boolean> {
  const found = await find(api, Deployments, { ...COREDNS, signal });
  return found === undefined || found.spec.replicas === 0 || found.status.readyReplicas > 0;
}

const MAX_SHOWN_PODS = 3;

async function waitUntil(run: NetworkRun, api: KubernetesApi, isDone: () => Promise<boolean>): Promise<void> {
  const { castle, report, signal } = run;
  // The nodes pull the images first.
  const timeout = 2 * run.timeout;
  let state = "the API does not respond";
  const check = async () => {
    if (await isDone()) return true;
    const pods = await listUnreadyPods(api, signal);
    const agents = pods.filter(({ owner }) => owner?.kind === "DaemonSet");
    const shown = (agents.length > 0 ? agents : pods).slice(0, MAX_SHOWN_PODS);
    const message =
      shown.map(({ name, reason }) => `${name}: ${reason}`).join("; ") || "its pods do not exist yet";
    if (message !== state) report({ type: "progress", id: STEP.id, message });
    state = message;
    return undefined;
  };
  await poll(() => check().catch(ignoreUnreachableApi), {
    interval: 1_000,
    maxInterval: 3_000,
    timeout,
    signal,
    onTimeout: () =>
      new CastleError("lifecycle/timed-out", {
        message: `The pod network (network.cni: ${castle.network.cni}) was not ready within ${timeout / 1000} s: ${state}`,
        hint: adviseOnTimeout(run),
      }),
  });
}

function adviseOnTimeout({ castle, snapshot }: NetworkRun): string {
  if (snapshot !== undefined && !hasBootstrap(castle)) {
    return "the backup's pod network may need an image, a network card or a kernel feature that these nodes lack";
  }
  if (castle.network.cni === "cilium") {
    return "castle kubectl -- -n kube-system logs daemonset/cilium --all-containers; correct network.cilium.values, then castle up. If Flux can no longer apply them, delete that DaemonSet first";
  }
  const fix = hasBootstrap(castle) ? "correct" : "add your CNI's manifests or chart to";
  return `castle kubectl -- get nodes,pods -A; ${fix} network.bootstrap, then castle up`;
}
