import { ignoreFailure } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import {
  type ApiClient,
  formatClient,
  listApiClients,
  ROOT_CA,
} from "../../../clients/kubernetes/api-clients.ts";
import { ConfigMaps, Namespaces } from "../../../clients/kubernetes/model/core.ts";
import { mergePatch, objectPath, type ResourceKind } from "../../../clients/kubernetes/model/kind.ts";
import { formatId, isTerminating } from "../../../clients/kubernetes/model/meta.ts";
import { type Api, find, list } from "../../../clients/kubernetes/model/read.ts";
import { assessRollout, isRolledOut } from "../../../clients/kubernetes/model/rollout.ts";
import { WORKLOAD_KINDS, type Workload } from "../../../clients/kubernetes/model/workload.ts";
import { isNetworkAgent } from "../../../clients/kubernetes/network-agents.ts";
import { changeIfExists } from "../../../clients/kubernetes/read-resource.ts";
import { CERT_MANAGER_NAMESPACE } from "../../../manifests/platform/cert-manager.ts";
import type { ComponentName } from "../../../manifests/platform/component.ts";
import { componentNames } from "../../../manifests/platform/components.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { METALLB_NAMESPACE } from "../../../manifests/platform/metallb-workloads.ts";
import { TRAEFIK_NAMESPACE } from "../../../manifests/platform/traefik.ts";
import { MONITORING_NAMESPACE } from "../../../spec/monitoring.ts";
import { sha256 } from "../../../support/sha256.ts";
import { STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import { withApiRetry } from "../../../cluster/infrastructure/cluster-access.ts";
import { waitUntilRotated } from "./nodes.ts";
import { type Pod, Pods } from "../../../clients/kubernetes/model/pod.ts";
import { KUBERNETES_CA_ANNOTATION } from "../../../formats/kubernetes-keys.ts";

/*
 * Talos gives pods only the issuing CA, and client-go before 1.36 reads it only when it starts. Such a pod keeps
 * serving what it knows, but cannot connect to the API again.
 */

/** Flux reverts the changes of managers whose names start with castle or kubectl, which would restart the pods again. */
const FIELD_MANAGER = "ca-rotation";

const PLATFORM_NAMESPACES: Partial<Record<ComponentName, string>> = {
  "flux-system": FLUX_NAMESPACE,
  metallb: METALLB_NAMESPACE,
  traefik: TRAEFIK_NAMESPACE,
  "cert-manager": CERT_MANAGER_NAMESPACE,
  monitoring: MONITORING_NAMESPACE,
};

interface OwnClient extends ApiClient {
  readonly resource: ResourceKind<Workload>;
}

/** castle restarts the workloads of Kubernetes, the pod network and its platform. The user knows when to restart the rest. */
export async function groupApiClients(
  { castle, signal }: Pick<CastleRun, "castle" | "signal">,
  api: Api,
): Promise<{ readonly own: readonly OwnClient[]; readonly others: readonly ApiClient[] }> {
  const components = castle.gitops === undefined ? [] : componentNames(castle);
  const namespaces = new Set([
    "kube-system",
    STORAGE_NAMESPACE,
    ...components.map((name) => PLATFORM_NAMESPACES[name]),
  ]);
  const own: OwnClient[] = [];
  const others: ApiClient[] = [];
  for (const client of await listApiClients(api, signal)) {
    const resource = WORKLOAD_KINDS.find(({ kind }) => kind === client.kind);
    const spec = resource && (await find(api, resource, { ...client, signal }))?.spec;
    const isRolling = spec !== undefined && !spec.paused && spec.updateStrategy.type !== "OnDelete";
    const isOwn = isRolling && (namespaces.has(client.namespace) || isNetworkAgent(spec.template.spec));
    if (isOwn && resource !== undefined) own.push({ ...client, resource });
    else others.push(client);
  }
  return { own, others };
}

/** Storage systems whose servers may be in another namespace than their CSI driver. */
const STORAGE_POD = /^(?:rook-ceph|longhorn|linstor|openebs)-/;
/** They serve no data, and a drain needs them to release budgets and to detach volumes. */
const STORAGE_CONTROLLER = /^(?:longhorn-manager|csi-attacher)$|(?:operator|provisioner|ctrlplugin)$/;

/**
 * How to restart the clients that castle leaves to the user. Deleting a pod or restarting a workload ignores disruption
 * budgets, so storage systems and the pods of operators are left to a drain.
 */
export async function adviseRestarts(
  run: Pick<CastleRun, "castle" | "signal">,
  api: Api,
): Promise<readonly string[]> {
  const [{ others }, pods] = await Promise.all([
    groupApiClients(run, api),
    list(api, Pods, { signal: run.signal }),
  ]);
  const storage = new Set(pods.filter(isStoragePod).map(({ metadata }) => metadata.namespace));
  const drained = others.filter(
    ({ kind, namespace, name }) =>
      kind === "Pod" || (storage.has(namespace) && !STORAGE_CONTROLLER.test(name)),
  );
  const commands = others
    .filter((client) => !drained.includes(client))
    .map(
      (client) =>
        `${formatClient(client)} uses the Kubernetes API, and needs a restart to read the new CA: castle kubectl -- -n ${client.namespace} rollout restart ${client.kind.toLowerCase()}/${client.name}`,
    );
  if (drained.length === 0) return commands;
  return [
    ...commands,
    `These need the new CA too, but stopping them by hand can take volumes or databases offline: ${drained.map(formatClient).join(", ")}. As the last step, restart one node at a time: castle reboot`,
  ];
}

/** Every CSI driver registers with the kubelet through this folder. */
function isStoragePod({ metadata, spec }: Pod): boolean {
  return (
    STORAGE_POD.test(metadata.name) ||
    spec.volumes.some(({ hostPath }) => hostPath?.path.includes("/plugins_registry") === true)
  );
}

/**
 * Restarts castle's own API clients by rolling updates. Those on the nodes' network go first: until kube-proxy and
 * MetalLB follow the API again, a new pod gets no traffic.
 * @throws CastleError lifecycle/timed-out if one of those does not come back
 */
export async function restartApiClients(run: CastleRun, api: Api, certificate: string): Promise<void> {
  const { report } = run;
  await runStep(report, { id: "ca-pods", title: "System pods restarted with the new CA" }, async () => {
    await waitUntilRotated(run, "kubernetes", () => findUnpublished(run, api, certificate));
    const { own } = await withApiRetry(run, () => groupApiClients(run, api));
    const restart = (clients: readonly OwnClient[]) => restartWorkloads(run, api, clients, certificate);
    await restart(own.filter(({ hostNetwork }) => hostNetwork));
    // A workload that cannot start for its own reasons must not keep a leaked CA trusted.
    const rest = restart(own.filter(({ hostNetwork }) => !hostNetwork));
    const isComplete = await rest.then(() => true, ignoreFailure);
    if (isComplete) return { detail: `${own.length} workloads` };
    report({
      type: "warning",
      message: "Not all system pods have come back after their restart",
      hint: "castle doctor",
    });
    return { detail: "not all are ready", incomplete: true };
  });
}

async function findUnpublished({ signal }: CastleRun, api: Api, certificate: string) {
  const published = await list(api, ConfigMaps, { fieldSelector: `metadata.name=${ROOT_CA}`, signal });
  const namespaces = await list(api, Namespaces, { signal });
  const ending = new Set(namespaces.filter(isTerminating).map(({ metadata }) => metadata.name));
  const outdated = published.find(
    ({ metadata, data }) => !ending.has(metadata.namespace) && data["ca.crt"]?.trim() !== certificate.trim(),
  );
  return outdated && `ConfigMap ${formatId(outdated)} still has the old CA`;
}

async function restartWorkloads(
  run: CastleRun,
  api: Api,
  clients: readonly OwnClient[],
  certificate: string,
): Promise<void> {
  const { signal, report } = run;
  const body = {
    spec: {
      template: {
        metadata: { annotations: { [KUBERNETES_CA_ANNOTATION]: sha256(certificate).slice(0, 12) } },
      },
    },
  };
  for (const client of clients) {
    const path = `${objectPath(client.resource, client)}?fieldManager=${FIELD_MANAGER}`;
    await withApiRetry(run, () => changeIfExists(api, mergePatch(path, body, signal)));
  }
  const waiting = [...clients];
  await waitUntilRotated(run, "kubernetes", async () => {
    for (const client of waiting.toReversed()) {
      const workload = await find(api, client.resource, { ...client, signal });
      if (workload !== undefined && !isRolledOut(workload))
        return `${formatClient(client)}: ${assessRollout(workload).message}`;
      waiting.pop();
      report({ type: "progress", id: "ca-pods", message: formatClient(client) });
    }
    return undefined;
  });
}
