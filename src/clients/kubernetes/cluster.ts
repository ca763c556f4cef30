import { KubernetesApi } from "./api.ts";
import { ConfigMaps, Leases, type Node, Nodes } from "./model/core.ts";
import { objectPath } from "./model/kind.ts";
import { findCondition } from "./model/meta.ts";
import { list, readServerVersion } from "./model/read.ts";
import { unexpectedResponseError } from "./read-resource.ts";

/** A node's status as Kubernetes reports it. */
export interface ClusterNode {
  readonly posted?: Date | undefined;
  readonly name: string;
  readonly address: string | undefined;
  readonly ready: boolean;
  /** With the leading v. */
  readonly kubeletVersion: string;
  /** The Kubernetes reason why it is not ready. */
  readonly reason: string | undefined;
}

export interface Cluster {
  /** @throws CastleError kubernetes/unreachable, kubernetes/refused */
  readonly nodes: (signal?: AbortSignal) => Promise<readonly ClusterNode[]>;
  /** When each node's kubelet last reported, by the node's clock: the Node object says Ready long after a power cut. */
  readonly reports: (signal?: AbortSignal) => Promise<ReadonlyMap<string, Date>>;
  /** Whether the cluster admits a new node immediately: its token is known, and a controller signs its certificate. */
  readonly admitsNodes: (signal?: AbortSignal) => Promise<boolean>;
  /** The API server's own version, with the leading v. */
  readonly version: (signal?: AbortSignal) => Promise<string>;
}

/** The timeout for one request. */
const CALL_TIMEOUT_MS = 5_000;

/** The leading controller manager approves and signs a new kubelet's certificate. */
const SIGNER = objectPath(Leases, { namespace: "kube-system", name: "kube-controller-manager" });
/** The first object that a new controller manager writes, a few seconds after it becomes the leader. */
const AUTHORITY = objectPath(ConfigMaps, { namespace: "kube-system", name: "kube-root-ca.crt" });
/** Talos applies it after the nodes' bootstrap token. */
const APPROVAL =
  "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/system-bootstrap-approve-node-client-csr";

/** castle's queries to a cluster's nodes. */
export function createClusterReader(api: KubernetesApi): Cluster {
  const timeout = CALL_TIMEOUT_MS;
  return {
    nodes: async (signal?: AbortSignal) => (await list(api, Nodes, { signal, timeout })).map(clusterNode),
    reports: async (signal?: AbortSignal) => {
      const leases = await list(api, Leases, { namespace: "kube-node-lease", signal, timeout });
      return new Map(
        leases.flatMap(({ metadata: { name }, spec: { renewTime } }) =>
          renewTime === undefined ? [] : [[name, new Date(renewTime)] as const],
        ),
      );
    },
    admitsNodes: async (signal?: AbortSignal) => {
      const lease = await getIfExists(api, SIGNER, signal);
      if (lease === undefined || Leases.shape.parse(lease).spec.holderIdentity === "") return false;
      const found = await Promise.all([APPROVAL, AUTHORITY].map((path) => getIfExists(api, path, signal)));
      return !found.includes(undefined);
    },
    version: (signal?: AbortSignal) => readServerVersion(api, { signal, timeout }),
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

function clusterNode(node: Node): ClusterNode {
  const { metadata, status } = node;
  const ready = findCondition(node, "Ready");
  return {
    name: metadata.name,
    address: status.addresses.find(({ type }) => type === "InternalIP")?.address,
    ready: ready?.status === "True",
    kubeletVersion: status.nodeInfo.kubeletVersion,
    reason: ready?.status === "True" ? undefined : ready?.message,
    // When its kubelet last posted this status, by the node's clock.
    ...(ready?.lastHeartbeatTime !== undefined && { posted: new Date(ready.lastHeartbeatTime) }),
  };
}
