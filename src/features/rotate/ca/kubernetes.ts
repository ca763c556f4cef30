import { setClientAuthority } from "../../../clients/kubernetes/api-clients.ts";
import { type KubernetesApi, withApi } from "../../../clients/kubernetes/api.ts";
import { withClientCertificate, withServer } from "../../../clients/kubernetes/kubeconfig.ts";
import { Leases } from "../../../clients/kubernetes/model/core.ts";
import { isReady } from "../../../clients/kubernetes/model/meta.ts";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import { find, list } from "../../../clients/kubernetes/model/read.ts";
import { requireSecret } from "../../../clients/secrets/require-secret.ts";
import type { CastleNode } from "../../../spec/castle.ts";
import { API_PORT, controlPlanes } from "../../../spec/control-planes.ts";
import { Secret } from "../../../support/secret.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import { TalosClient } from "../../../clients/talos/client.ts";
import { secretStatuses } from "../../../clients/talos/kinds.ts";
import { applyConfig } from "../../../clients/talos/machine.ts";
import { getResource } from "../../../clients/talos/resources.ts";
import { getServiceHistory } from "../../../clients/talos/service-history.ts";
import type { Credentials } from "../../../clients/talos/talosconfig.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import type { CaRotation } from "../../../formats/secrets/ca-rotation.ts";
import { localKubeconfig } from "../../../cluster/infrastructure/client-config.ts";
import { withApiRetry } from "../../../cluster/infrastructure/cluster-access.ts";
import { openDirectApi, withDirectApi } from "../../../cluster/infrastructure/direct-api.ts";
import { probePhase, readNodeConfig, waitUntilRotated, withNode } from "./nodes.ts";
import type { CaCluster } from "./phases.ts";
import { restartApiClients } from "./kubernetes-clients.ts";

/** Talos writes the version of the certificates that a static pod was started with into this annotation. */
const SECRETS_VERSION = "talos.dev/secrets-version";

/** Rotates the CA of the Kubernetes API. Each phase restarts the kubelets and the control plane's static pods. */
export function openKubernetesCluster(run: CastleRun, talos: Credentials): CaCluster {
  const withApi = (work: (api: KubernetesApi) => Promise<void>) =>
    withDirectApi(run, controlPlanes(run.castle), work);
  return {
    // A kubelet requests a certificate from the new CA only when it stops trusting the old one, which has to happen
    // before the API servers do.
    roles: ["worker", "controlplane"],
    readConfig: (node) => readNodeConfig(run, node, [talos]),
    changeNode: (node, rotation, config) =>
      withNode(run, node, talos, (client) => changeNode(run, { node, client }, rotation, config)),
    moveClients: ({ next }) => withApi((api) => restartApiClients(run, api, next.certificate)),
    finish: ({ next }) =>
      withApi((api) => withApiRetry(run, () => setClientAuthority(api, next.certificate, run.signal))),
    saveLocally: async (kubeconfig) =>
      writeFileAtomic(run.home.kubeconfig, (await localKubeconfig(run, kubeconfig)).reveal()),
  };
}

interface OpenNode {
  readonly node: CastleNode;
  readonly client: TalosClient;
}

async function changeNode(
  run: CastleRun,
  { node, client }: OpenNode,
  rotation: CaRotation,
  config: Secret | undefined,
): Promise<void> {
  const { castle, signal } = run;
  const readStart = async () =>
    (await getServiceHistory(client, "kubelet", { signal }))?.started?.getTime() ?? 0;
  const before = config === undefined ? -1 : await readStart();
  if (config !== undefined) await applyConfig(client, config, { mode: "NO_REBOOT", signal });
  const api = await openDirectApi(run, node.role === "controlplane" ? [node] : controlPlanes(castle));
  const findMissing = async () => {
    const started = await readStart();
    if (started === before) return `the kubelet on ${node.name} has not restarted`;
    const lease = await find(api, Leases, { namespace: "kube-node-lease", name: node.name, signal });
    if (Date.parse(lease?.spec.renewTime ?? "1970") <= started)
      return `the kubelet on ${node.name} has not reported since it restarted`;
    if (node.role === "worker") return undefined;
    return (await probeApiServer(run, node, rotation)) ?? findOutdatedPod(api, { node, client }, signal);
  };
  await waitUntilRotated(run, "kubernetes", findMissing).finally(() => api.close());
}

async function probeApiServer(run: CastleRun, node: CastleNode, rotation: CaRotation) {
  const { host, port } = await run.infrastructure.reach(node.address, API_PORT);
  const kubeconfig = withServer(await requireSecret(run, "kubeconfig"), `https://${host}:${port}`);
  return probePhase(rotation, { node, now: run.now() }, (credentials) =>
    withApi(withClientCertificate(kubeconfig, "admin", credentials), (api) =>
      api.call({ path: "/api", signal: run.signal }),
    ),
  );
}

/** The API server loads new certificates before Talos restarts it, so its response does not show that it is done. */
async function findOutdatedPod(api: KubernetesApi, { node, client }: OpenNode, signal: AbortSignal) {
  const secrets = await getResource(client, secretStatuses, "static-pods", { signal });
  const query = { namespace: "kube-system", fieldSelector: `spec.nodeName=${node.name}`, signal };
  const pods = (await list(api, Pods, query)).filter(
    ({ metadata }) => SECRETS_VERSION in metadata.annotations,
  );
  if (!pods.some(({ metadata }) => metadata.name.startsWith("kube-apiserver-")))
    return `the API server on ${node.name} has not restarted`;
  const outdated = pods.find(
    (pod) => pod.metadata.annotations[SECRETS_VERSION] !== secrets?.spec.version || !isReady(pod),
  );
  return outdated && `${outdated.metadata.name} is not ready with its new certificates`;
}
