import { ignoreFailure } from "../../support/errors/failure.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { objectPath } from "../../clients/kubernetes/model/kind.ts";
import { find, tryFind } from "../../clients/kubernetes/model/read.ts";
import { DaemonSets, Deployments } from "../../clients/kubernetes/model/workload.ts";
import { COREDNS, isConnected, listReadyNodes } from "../../clients/kubernetes/pod-network.ts";
import { listAdopted } from "../../spec/adoption.ts";
import { tryPoll } from "../../support/poll.ts";
import { isUntainted } from "../../spec/workload-nodes.ts";
import { omitAbsent } from "../infrastructure/physical/absent-nodes.ts";
import type { UpRun } from "./up-run.ts";

const FLANNEL = { namespace: "kube-system", name: "kube-flannel" };
const PROBE_PERIOD_SECONDS = 2;
/** The Talos default. */
const REPLICAS = 2;
const POLL_INTERVAL_MS = 500;
const TIMEOUT_MS = 120_000;

/**
 * Talos creates CoreDNS before there are nodes, so both of its pods land on the first node that registers. One power
 * cut there would stop all name resolution. They also start slowly, because the pod network comes after them and their
 * readiness is probed only every ten seconds. Once two nodes have the pod network, a shorter probe period makes
 * Kubernetes roll them out again, on two nodes. Best effort: `castle health` reports the outcome.
 * @param nodesReady ends the wait if the cluster's patches have disabled CoreDNS or flannel
 */
export async function spreadNameServers(
  run: Pick<UpRun, "absentNodes" | "castle" | "signal">,
  api: KubernetesApi,
  nodesReady: Promise<unknown>,
): Promise<void> {
  const { castle, signal } = run;
  // Its name servers are in use, and as their owner wants them.
  if (listAdopted(castle).length > 0) return;
  let isLate = false;
  const late = () => {
    isLate = true;
  };
  nodesReady.then(late, late);
  const wanted = Math.min(REPLICAS, omitAbsent(run).castle.nodes.filter(isUntainted).length);
  const check = async (): Promise<true | undefined> => {
    const [deployment, flannel, nodes] = await Promise.all([
      tryFind(api, Deployments, { ...COREDNS, signal }),
      find(api, DaemonSets, { ...FLANNEL, signal }),
      listReadyNodes(api, signal),
    ]);
    if (deployment === undefined) return isLate ? true : undefined;
    const { containers } = deployment.spec.template.spec;
    const current = containers.find(({ name }) => name === "coredns")?.readinessProbe?.periodSeconds;
    if (current === undefined || current <= PROBE_PERIOD_SECONDS) return true;
    const hasFlannel = flannel !== undefined || !isLate;
    // Until then the others have taints.
    if (hasFlannel && (nodes.length < wanted || !nodes.every(isConnected))) return undefined;
    const probe = { name: "coredns", readinessProbe: { periodSeconds: PROBE_PERIOD_SECONDS } };
    await api.call({
      method: "PATCH",
      path: `${objectPath(Deployments, COREDNS)}?fieldManager=castle`,
      contentType: "application/strategic-merge-patch+json",
      body: { spec: { template: { spec: { containers: [probe] } } } },
      signal,
    });
    return true;
  };
  await tryPoll(() => check().catch(ignoreFailure), {
    interval: POLL_INTERVAL_MS,
    maxInterval: 2 * POLL_INTERVAL_MS,
    timeout: TIMEOUT_MS,
    signal,
  });
}
