import { z } from "zod";
import type { Secret } from "../support/secret.ts";
import { KubernetesApi } from "./api.ts";
import { readResource, unexpectedResponseError } from "./read-resource.ts";

/** A node's status as Kubernetes reports it. */
export interface ClusterNode {
  readonly name: string;
  readonly address: string | undefined;
  readonly ready: boolean;
  readonly schedulable: boolean;
  readonly controlPlane: boolean;
  /** With the leading v. */
  readonly kubeletVersion: string;
  /** The Kubernetes reason why it is not ready. */
  readonly reason: string | undefined;
}

export interface Cluster {
  /** Ends its connections. */
  close(): void;
  /** @throws CastleError kubernetes/unreachable, kubernetes/refused */
  nodes(signal?: AbortSignal): Promise<readonly ClusterNode[]>;
  /** When each node's kubelet last reported, by the node's clock: the Node object says Ready long after a power cut. */
  reports(signal?: AbortSignal): Promise<ReadonlyMap<string, Date>>;
  /** Whether the cluster admits a new node immediately: its token is known, and a controller signs its certificate. */
  admitsNodes(signal?: AbortSignal): Promise<boolean>;
  /** The API server's own version, with the leading v. */
  version(signal?: AbortSignal): Promise<string>;
}

/** The timeout for one request. */
const CALL_TIMEOUT_MS = 5_000;

/** The leading controller manager approves and signs a new kubelet's certificate. */
const SIGNER = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager";
/** The first object that a new controller manager writes, a few seconds after it becomes the leader. */
const AUTHORITY = "/api/v1/namespaces/kube-system/configmaps/kube-root-ca.crt";
/** Talos applies it after the nodes' bootstrap token. */
const APPROVAL =
  "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/system-bootstrap-approve-node-client-csr";

const nodeShape = z.object({
  metadata: z.object({ name: z.string(), labels: z.record(z.string(), z.string()).optional() }),
  spec: z.object({ unschedulable: z.boolean().optional() }),
  status: z.object({
    addresses: z.array(z.object({ type: z.string(), address: z.string() })).optional(),
    conditions: z
      .array(z.object({ type: z.string(), status: z.string(), message: z.string().optional() }))
      .optional(),
    nodeInfo: z.object({ kubeletVersion: z.string() }).optional(),
  }),
});
const nodesShape = z.object({ items: z.array(nodeShape) });
const leaseShape = z.object({ spec: z.object({ holderIdentity: z.string().optional() }) });
const LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
const leasesShape = z.object({
  items: z.array(
    z.object({
      metadata: z.object({ name: z.string() }),
      spec: z.object({ renewTime: z.iso.datetime({ offset: true, precision: 6 }).optional() }),
    }),
  ),
});
const versionShape = z.object({ gitVersion: z.string() });

/** castle's queries to the cluster that a kubeconfig names. */
export function connectCluster(kubeconfig: Secret): Cluster {
  const api = new KubernetesApi(kubeconfig);
  return {
    nodes: async (signal) =>
      (
        await readResource(api, {
          path: "/api/v1/nodes",
          shape: nodesShape,
          signal,
          timeout: CALL_TIMEOUT_MS,
        })
      ).items.map(clusterNode),
    reports: async (signal) => {
      const leases = await readResource(api, {
        path: LEASES,
        shape: leasesShape,
        signal,
        timeout: CALL_TIMEOUT_MS,
      });
      return new Map(
        leases.items.flatMap(({ metadata: { name }, spec: { renewTime } }) =>
          renewTime === undefined ? [] : [[name, new Date(renewTime)] as const],
        ),
      );
    },
    admitsNodes: async (signal) => {
      const lease = await getIfExists(api, SIGNER, signal);
      const holder = lease === undefined ? undefined : leaseShape.parse(lease).spec.holderIdentity;
      if ((holder ?? "") === "") return false;
      const found = await Promise.all([APPROVAL, AUTHORITY].map((path) => getIfExists(api, path, signal)));
      return !found.includes(undefined);
    },
    version: async (signal) =>
      (await readResource(api, { path: "/version", shape: versionShape, signal, timeout: CALL_TIMEOUT_MS }))
        .gitVersion,
    close: () => api.close(),
  };
}

/** Undefined if there is no such thing, or the API server has not loaded its access rules yet. */
async function getIfExists(
  api: KubernetesApi,
  path: string,
  signal: AbortSignal | undefined,
): Promise<unknown> {
  const answer = await api.call({ path, signal, timeout: CALL_TIMEOUT_MS });
  if (answer.status === 200) return answer.body;
  if (answer.status === 403 || answer.status === 404) return undefined;
  throw unexpectedResponseError(path, answer);
}

function clusterNode({ metadata, spec, status }: z.infer<typeof nodeShape>): ClusterNode {
  const ready = status.conditions?.find(({ type }) => type === "Ready");
  return {
    name: metadata.name,
    address: status.addresses?.find(({ type }) => type === "InternalIP")?.address,
    ready: ready?.status === "True",
    schedulable: spec.unschedulable !== true,
    controlPlane: metadata.labels?.["node-role.kubernetes.io/control-plane"] !== undefined,
    kubeletVersion: status.nodeInfo?.kubeletVersion ?? "",
    reason: ready?.status === "True" ? undefined : ready?.message,
  };
}
