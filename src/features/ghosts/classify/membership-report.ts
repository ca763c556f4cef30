import type { ClusterNode } from "../../../clients/kubernetes/cluster.ts";
import type { CastleNode, Role } from "../../../spec/castle.ts";

/**
 * A snapshot of cluster membership as reported by the nodes, etcd, discovery and Kubernetes. It is plain data, so a
 * recorded report is classified like a live one. All times are in seconds.
 */
export interface MembershipReport {
  readonly spec: readonly ExpectedNode[];
  /** One per node, in spec order. */
  readonly nodes: readonly NodeReport[];
  /** Undefined: no control plane reported its etcd's members. */
  readonly etcd: EtcdReport | undefined;
  /** The discovery members that the nodes reported; undefined: no node responded, or discovery is disabled. */
  readonly discovery: readonly Affiliate[] | undefined;
  /** Undefined: the API did not respond. */
  readonly kubernetes: readonly RegisteredNode[] | undefined;
}

export type ExpectedNode = Pick<CastleNode, "name" | "address" | "role">;

export interface NodeReport {
  readonly name: string;
  /** The machine's state according to the hypervisor. */
  readonly machine: "running" | "stopped" | "missing" | "unknown";
  /** How its machine API responds to this cluster's credentials. */
  readonly answer: "trusted" | "maintenance" | "foreign" | "silent";
  /**
   * The cluster that its kubelet belongs to, queried if the machine is running but its machine API does not respond;
   * undefined: unknown.
   */
  readonly kubelet?: "trusted" | "foreign";
  /** The node's hostname, which is also its etcd member name; undefined: unknown. */
  readonly hostname?: string | undefined;
  /** Its etcd; undefined on workers and if the machine API did not report it. */
  readonly etcd?: EtcdService | undefined;
}

export interface EtcdService {
  /** The Talos service state: Preparing, Waiting, Starting, Running, Failed, Finished … */
  readonly state: string;
  /** How long it has been in that state; undefined: unknown. */
  readonly seconds: number | undefined;
  /** Its own member id, while its etcd responds. */
  readonly member?: string;
  /** A voter that follows a leader and has consistent data. */
  readonly healthy: boolean;
  readonly version?: string;
  /** The known errors in its log or console since it last started. */
  readonly logFindings: readonly LogFinding[];
  /** Its own alarms, as etcd names them: NOSPACE, CORRUPT. */
  readonly alarms?: readonly string[];
}

/** Log messages of etcd and Talos v1.11 that indicate a problem with a node's own membership. */
export type LogFinding =
  /** "etcd is waiting to join the cluster": it has no data and wants to become a member. Normal while it joins. */
  | "waits-to-join"
  /** "the member has been permanently removed from the cluster" */
  | "removed"
  /** "Peer URLs already exists" */
  | "peer-exists"
  /** "unhealthy cluster" */
  | "unhealthy-cluster"
  /** "too many learner members in cluster" */
  | "too-many-learners"
  /** "cluster ID mismatch" */
  | "other-cluster";

export interface EtcdReport {
  /** Whether the list is backed by quorum, rather than being one member's local view. */
  readonly agreed: boolean;
  readonly members: readonly Member[];
  /** Lists of members that contradict the one above, by the node that reports them: ids only. */
  readonly contradictions: readonly { readonly node: string; readonly members: readonly string[] }[];
}

export interface Member {
  /** 16 hexadecimal digits. */
  readonly id: string;
  /** Empty: it has never started. */
  readonly name: string;
  /** Hosts of its peer URLs. */
  readonly peers: readonly string[];
  readonly learner: boolean;
  /** Since it was added, according to the leader's log or castle's own record; undefined: unknown. */
  readonly seconds: number | undefined;
  /** Its own machine API says that it follows a leader. Queried only for members that no node of the spec owns. */
  readonly healthy?: boolean | undefined;
}

/** A node as discovery's Members list it. */
export interface Affiliate {
  readonly name: string;
  readonly addresses: readonly string[];
  readonly role: Role | "unknown";
}

/** A Node object of Kubernetes. */
export type RegisteredNode = Pick<ClusterNode, "name" | "address" | "ready">;
