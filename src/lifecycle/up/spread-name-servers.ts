import { z } from "zod";
import { isFailure } from "../../errors/failure.ts";
import { KubernetesApi } from "../../kubernetes/api.ts";
import { COREDNS, isConnected, listReadyNodes } from "../../kubernetes/pod-network.ts";
import { tryPoll } from "../../support/poll.ts";
import type { Secret } from "../../support/secret.ts";
import type { CastleRun } from "../castle-run.ts";
import { isUntainted } from "../../spec/workload-nodes.ts";

const FLANNEL = "/apis/apps/v1/namespaces/kube-system/daemonsets/kube-flannel";
const PROBE_PERIOD_SECONDS = 2;
/** The Talos default. */
const REPLICAS = 2;
const POLL_INTERVAL_MS = 500;
const TIMEOUT_MS = 120_000;

const Deployment = z.object({
  spec: z.object({
    template: z.object({
      spec: z.object({
        containers: z.array(
          z.object({
            name: z.string(),
            readinessProbe: z.object({ periodSeconds: z.number().optional() }).optional(),
          }),
        ),
      }),
    }),
  }),
});

/**
 * Talos creates CoreDNS before there are nodes, so both of its pods land on the first node that registers. One power
 * cut there would stop all name resolution. They also start slowly, because the pod network comes after them and their
 * readiness is probed only every ten seconds. Once two nodes have the pod network, a shorter probe period makes
 * Kubernetes roll them out again, on two nodes. Best effort: `castle health` reports the outcome.
 * @param nodesReady ends the wait if the cluster's patches have disabled CoreDNS or flannel
 */
export async function spreadNameServers(
  { castle, signal }: Pick<CastleRun, "castle" | "signal">,
  access: Secret,
  nodesReady: Promise<unknown>,
): Promise<void> {
  let isLate = false;
  const late = () => {
    isLate = true;
  };
  nodesReady.then(late, late);
  const wanted = Math.min(REPLICAS, castle.nodes.filter(isUntainted).length);
  const api = new KubernetesApi(access);
  const check = async (): Promise<true | undefined> => {
    const [coredns, flannel, nodes] = await Promise.all([
      api.call({ path: COREDNS, signal }),
      api.call({ path: FLANNEL, signal }),
      listReadyNodes(api, signal),
    ]);
    const deployment = Deployment.safeParse(coredns.body).data;
    if (deployment === undefined) return isLate ? true : undefined;
    const { containers } = deployment.spec.template.spec;
    const current = containers.find(({ name }) => name === "coredns")?.readinessProbe?.periodSeconds;
    if (current === undefined || current <= PROBE_PERIOD_SECONDS) return true;
    const hasFlannel = flannel.status !== 404 || !isLate;
    // Until then the others have taints.
    if (hasFlannel && (nodes.length < wanted || !nodes.every(isConnected))) return undefined;
    const probe = { name: "coredns", readinessProbe: { periodSeconds: PROBE_PERIOD_SECONDS } };
    await api.call({
      method: "PATCH",
      path: `${COREDNS}?fieldManager=castle`,
      contentType: "application/strategic-merge-patch+json",
      body: { spec: { template: { spec: { containers: [probe] } } } },
      signal,
    });
    return true;
  };
  const checkSafely = () =>
    check().catch((error: unknown) => {
      if (isFailure(error)) return undefined;
      throw error;
    });
  try {
    await tryPoll(checkSafely, {
      interval: POLL_INTERVAL_MS,
      maxInterval: 2 * POLL_INTERVAL_MS,
      timeout: TIMEOUT_MS,
      signal,
    });
  } finally {
    api.close();
  }
}
