import type { MachineProblem } from "../../clients/machines/plan.ts";
import type { BackupsExamination } from "../backup/files/examination.ts";
import type { Maintenance } from "../../spec/maintenance.ts";
import type { ScheduleStatus } from "../backup/schedule/status.ts";
import type { HostFolder } from "../volumes/host-folders.ts";
import type { Hold } from "../backup/volumes/holds.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import type { EtcdMember, EtcdStatus } from "../../clients/talos/etcd.ts";
import type { DiskSpace } from "../../clients/talos/free-space.ts";
import type { NeighborEntry } from "../../clients/talos/neighbors.ts";
import type { MachineService } from "../../clients/talos/services.ts";
import type { ListeningSocket } from "../../clients/talos/sockets.ts";
import type { MachineState } from "../../clients/talos/stage.ts";
import type { ClusterObjects } from "../../manifests/read/objects/cluster-objects.ts";
import type { PowerStates } from "./powered-off.ts";
import type { ClaimState } from "../volumes/documents.ts";
import type { ComparedSecret } from "../platform/compare-secrets.ts";

/** A snapshot of a cluster's state as plain data, so that checks can be pure functions. */
export interface Examination {
  readonly castle: Castle;
  readonly at: Date;
  /** The nodes in castle.yaml, in order. Discovery is not used, because it can be stale. */
  readonly nodes: readonly NodeExamination[];
  /** Only for nodes that did not respond, and only if the hypervisor did. */
  readonly powers?: PowerStates | undefined;
  /** The hosts that have the machines now, by node name. Absent: the hypervisor was not asked. */
  readonly hosts?: ReadonlyMap<string, string> | "unknown" | undefined;
  /** Absent: the hypervisor was not asked. */
  readonly machineProblems?: readonly MachineProblem[] | "unknown" | undefined;
  readonly maintenance?: Maintenance | undefined;
  readonly cluster: ClusterExamination | { readonly unreachable: string };
  /** The objects that the rules inspect, as the API returns them. */
  readonly objects: ClusterObjects | { readonly unreachable: string };
  /** How each cluster DNS pod resolves the API server's name. */
  readonly nameServers: readonly NameServerAnswer[];
  readonly lan: LanExamination | { readonly unreachable: string };
  /** Undefined without `gitops`. */
  readonly git: GitExamination | { readonly unreachable: string } | undefined;
  readonly store: StoreExamination | { readonly unreachable: string };
  /** castle's client certificates, and those that nodes and sites serve. */
  readonly certificates: readonly CertificateLifetime[];
  /** The control planes whose API server accepts connections and does not answer. */
  readonly hangingApiServers: readonly string[];
  /** Absent, like `backups`, if the caller only waits for the cluster. */
  readonly volumes?:
    | {
        readonly claims: readonly ClaimState[];
        readonly holds: readonly Hold[];
        readonly hostFolders: readonly HostFolder[];
      }
    | { readonly unreachable: string };
  readonly backups?: BackupsExamination | undefined;
  /** Undefined without a schedule or its CronJob. */
  readonly schedule?: ScheduleStatus | { readonly unreachable: string } | undefined;
}

export interface CertificateLifetime {
  /** The owner, for example kube-apiserver on fortress-cp-1. */
  readonly object: string;
  /** If unknown, the certificate is treated as long-lived. */
  readonly from?: Date;
  readonly until: Date;
}

/** The results of probing the cluster's network. */
export interface LanExamination {
  readonly unreachable?: never;
  /**
   * The uppercase MAC addresses that reply to ARP, by IP address. Undefined if this machine is not on that network or
   * the probe failed.
   */
  readonly holders: ReadonlyMap<string, readonly string[]> | undefined;
  /** At most one holder is listed per address. */
  readonly oneHolder?: true;
  /** Why the probe failed, although this machine is on the network; undefined otherwise. */
  readonly arpError?: string;
  /** One entry per load balancer address and TCP port. */
  readonly exposedPorts: readonly ExposedPort[];
  /** Why `exposedPorts` is incomplete, if it is. */
  readonly late?: string;
  /** How the network's name server resolves each site's host. */
  readonly names: readonly NameAnswer[];
}

export interface ExposedPort {
  /** NAMESPACE/NAME */
  readonly service: string;
  readonly address: string;
  readonly port: number;
  /** Why the connection failed, if it did. */
  readonly refused: string | undefined;
  /** The response for each site's host; only for the ingress port. */
  readonly pages: readonly PageResponse[];
}

export interface PageResponse {
  readonly host: string;
  /** The HTTP status of the home page, if it responded. */
  readonly status: number | undefined;
  /** Why the request failed, for example a certificate error. */
  readonly failed: string | undefined;
  /** The certificate that the server presented, if any. */
  readonly certificate: CertificateLifetime | undefined;
}

export interface NameAnswer {
  readonly host: string;
  /** The name server: an address, or Pod NAMESPACE/NAME. */
  readonly server: string;
  /** Sorted; empty if the name does not resolve. */
  readonly addresses: readonly string[];
  /** Why there was no answer. */
  readonly failed: string | undefined;
}

export interface NameServerAnswer extends NameAnswer {
  /** Why the query did not reach the server, which is not a DNS failure. */
  readonly unreached: string | undefined;
}

export interface GitExamination {
  readonly unreachable?: never;
  /** BRANCH@sha1:COMMIT; undefined if the repository is empty. */
  readonly revision: string | undefined;
  /** The image in each site's manifest, by site name. */
  readonly images: ReadonlyMap<string, string>;
}

/** A comparison of the secret store with the cluster. */
export interface StoreExamination {
  readonly unreachable?: never;
  readonly description: string;
  readonly pairs: readonly ComparedSecret[];
  /** The names of secrets that have not been written to the store yet. */
  readonly pending: readonly string[];
}

export type NodeExamination = ReachableNode | { readonly node: CastleNode; readonly unreachable: string };

type ReachableNode = { readonly node: CastleNode; readonly unreachable?: never } & NodeState;

/** The data of a node's machine API. If one query failed, its field is undefined. */
export interface NodeState {
  readonly talos: string;
  readonly state: MachineState;
  readonly services: readonly MachineService[];
  /** Without the prefix length. */
  readonly addresses: readonly string[];
  readonly diagnostics: readonly { readonly id: string; readonly message: string }[];
  readonly staticPods: readonly { readonly id: string; readonly ready: boolean }[];
  /** MiB */
  readonly memory: number | undefined;
  /** The size of EPHEMERAL in MiB; undefined if it is not a separate volume. */
  readonly disk: number | undefined;
  /** Only with `storage`. */
  readonly dataDisk?: DiskSpace | "not mounted" | undefined;
  /** `off` means that time sync is disabled. */
  readonly clock: "synchronized" | "not synchronized" | "off";
  /** How far its clock is ahead of this machine's, in milliseconds. Accurate to two seconds. */
  readonly skew: number | undefined;
  /** Its neighbor table. */
  readonly neighbours: readonly NeighborEntry[] | undefined;
  /** The listening sockets of the node and its pods. */
  readonly sockets: readonly ListeningSocket[] | undefined;
  /** Control planes only. */
  readonly etcd: EtcdExamination | undefined;
}

export interface EtcdExamination {
  readonly status: EtcdStatus;
  /** This member's own view. */
  readonly members: readonly EtcdMember[];
  /** The alarms that this member has raised. */
  readonly alarms: readonly string[];
  /** Recent slow-disk warnings, oldest first. */
  readonly slow: readonly string[];
}

export interface ClusterExamination {
  readonly unreachable?: never;
  /** With the leading v. */
  readonly version: string;
  readonly nodes: readonly ClusterNodeState[];
  readonly pods: readonly PodState[];
  readonly workloads: readonly WorkloadState[];
}

export interface ClusterNodeState {
  readonly name: string;
  readonly kubelet: string;
  readonly unschedulable: boolean;
  /** Abnormal conditions: Ready is not True, or a pressure condition is True. */
  readonly badConditions: readonly { readonly type: string; readonly message: string }[];
  readonly ready: boolean;
  /** When its kubelet last renewed its lease, by the kubelet's clock. */
  readonly renewed: Date | undefined;
}

export interface PodState {
  readonly namespace: string;
  readonly name: string;
  readonly node: string | undefined;
  readonly ready: boolean;
}

export interface WorkloadState {
  readonly kind: "DaemonSet" | "Deployment" | "StatefulSet";
  readonly namespace: string;
  readonly name: string;
  readonly wanted: number;
  readonly ready: number;
  /** Why it does not run its current version, although enough pods are ready. */
  readonly unfinishedRollout?: string;
  readonly isNetworkAgent?: true;
}

/** The nodes that answered. */
export function reachableNodes({ nodes }: Examination): readonly ReachableNode[] {
  return nodes.flatMap((one) => (one.unreachable === undefined ? [one] : []));
}

export function reachableControlPlanes(examination: Examination): readonly ReachableNode[] {
  return reachableNodes(examination).filter(({ node }) => node.role === "controlplane");
}

export interface RunningVersions {
  readonly Talos: readonly string[];
  readonly Kubernetes: readonly string[];
}

/** The running versions, including duplicates. */
export function runningVersions(examination: Examination): RunningVersions {
  const { cluster } = examination;
  return {
    Talos: reachableNodes(examination).map(({ talos }) => talos),
    Kubernetes:
      cluster.unreachable === undefined
        ? [cluster.version, ...cluster.nodes.map(({ kubelet }) => kubelet)]
        : [],
  };
}
