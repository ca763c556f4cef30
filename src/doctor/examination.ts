import type { ScheduleStatus } from "../volumes/schedule/status.ts";
import type { Castle, CastleNode } from "../spec/castle.ts";
import type { EtcdMember, EtcdStatus } from "../talos/etcd.ts";
import type { DiskSpace } from "../talos/free-space.ts";
import type { NeighborEntry } from "../talos/neighbors.ts";
import type { MachineService } from "../talos/services.ts";
import type { ListeningSocket } from "../talos/sockets.ts";
import type { MachineState } from "../talos/stage.ts";
import type { ClusterObjects } from "./manifests/cluster-objects.ts";
import type { PowerStates } from "./powered-off.ts";

/** All that was seen of a castle at one moment, by queries that ran at once. Plain data: checks are pure. */
export interface Examination {
  readonly castle: Castle;
  readonly at: Date;
  /** One a node of the spec, in its order: never by discovery, which knows the wrong nodes. */
  readonly nodes: readonly NodeExamination[];
  /** Only for nodes that did not respond, and only if the hypervisor did. */
  readonly powers?: PowerStates | undefined;
  readonly cluster: ClusterExamination | { readonly silent: string };
  /** The objects that diseases are found in, as the API returns them. */
  readonly objects: ClusterObjects | { readonly silent: string };
  /** The API's name as each pod of the cluster's own name server resolves it, queried inside the cluster. */
  readonly nameServers: readonly NameServerAnswer[];
  readonly lan: LanExamination | { readonly silent: string };
  /** Undefined: the castle has no gitops. */
  readonly git: GitExamination | { readonly silent: string } | undefined;
  readonly store: StoreExamination | { readonly silent: string };
  /** Certificates that castle itself holds, and those that nodes and sites show. */
  readonly certificates: readonly CertificateLifetime[];
  /** The control planes whose API server accepts connections and does not answer. */
  readonly hangingApiServers: readonly string[];
  /** Where the spec has backups. */
  readonly backups?: BackupsExamination | undefined;
  /** Undefined: the spec has no schedule, or the cluster has no CronJob for it. */
  readonly schedule?: ScheduleStatus | { readonly silent: string } | undefined;
}

export interface CertificateLifetime {
  /** Whose it is, for example kube-apiserver on fortress-cp-1. */
  readonly object: string;
  /** Undefined: unknown; a short life is then reported like a long one's end. */
  readonly from?: Date;
  readonly until: Date;
}

/** What the castle's network shows to a visitor on it. */
export interface LanExamination {
  readonly silent?: never;
  /**
   * All MAC addresses, upper case, that answer ARP, by address; undefined: this machine is not on that network, or the
   * probe failed.
   */
  readonly holders: ReadonlyMap<string, readonly string[]> | undefined;
  /** Only one of several machines that answer for an address is listed. */
  readonly oneHolder?: true;
  /** Why the probe failed, although this machine is on the network; undefined otherwise. */
  readonly arpError?: string;
  /** One a TCP port of a load balancer's address. */
  readonly exposedPorts: readonly ExposedPort[];
  /** Why not all of them are there; undefined otherwise. */
  readonly late?: string;
  /** How the network's name server resolves each site's host. */
  readonly names: readonly NameAnswer[];
}

export interface ExposedPort {
  /** NAMESPACE/NAME */
  readonly service: string;
  readonly address: string;
  readonly port: number;
  /** Why no connection was opened; undefined: one was. */
  readonly refused: string | undefined;
  /** What it shows for each site's host; only for the ingress' own port. */
  readonly pages: readonly PageResponse[];
}

export interface PageResponse {
  readonly host: string;
  /** Of the first page; undefined: none came. */
  readonly status: number | undefined;
  /** Why not, for example the certificate's fault. */
  readonly failed: string | undefined;
  /** The certificate that was shown; undefined: none, or no TLS. */
  readonly certificate: CertificateLifetime | undefined;
}

export interface NameAnswer {
  readonly host: string;
  /** The name server: an address, or Pod NAMESPACE/NAME. */
  readonly server: string;
  /** Sorted; none: the name is not known. */
  readonly addresses: readonly string[];
  /** Why there was no answer. */
  readonly failed: string | undefined;
}

export interface NameServerAnswer extends NameAnswer {
  /** Why the query did not even reach it, which is no fault of the server; undefined: it did. */
  readonly unreached: string | undefined;
}

export interface GitExamination {
  readonly silent?: never;
  /** BRANCH@sha1:COMMIT, as Flux calls it; undefined: the repository is empty. */
  readonly revision: string | undefined;
  /** Which image each site's manifest names, by the site's name. */
  readonly images: ReadonlyMap<string, string>;
}

/** How the secret store and what it keeps for others compare. */
export interface StoreExamination {
  readonly silent?: never;
  readonly description: string;
  readonly pairs: readonly StorePair[];
  /** Names of what the store could not take yet. */
  readonly pending: readonly string[];
}

/** Fingerprints, never values; undefined: there is none. */
export interface StorePair {
  /** In the store, for example sops-age-key. */
  readonly name: string;
  /** In the castle, for example Secret flux-system/sops-age. */
  readonly object: string;
  readonly kept: string | undefined;
  readonly live: string | undefined;
}

export type BackupsExamination =
  | {
      readonly place: string;
      readonly newest: Date | undefined;
      /** The volumes that the newest backup could not read. */
      readonly lacks?: readonly string[] | undefined;
      readonly proved: boolean;
    }
  | { readonly silent: string };

export type NodeExamination = { readonly node: CastleNode } & (
  | { readonly silent: string }
  | ({ readonly silent?: never } & NodeState)
);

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
  /** MiB of the volume that everything but the configuration lies on; undefined: it is no volume of its own. */
  readonly disk: number | undefined;
  /** Only with `storage`. */
  readonly dataDisk?: DiskSpace | "not mounted" | undefined;
  /** `off`: the configuration says not to synchronise. */
  readonly clock: "synchronized" | "not synchronized" | "off";
  /** Milliseconds that its clock is ahead of this machine's, to two seconds. */
  readonly skew: number | undefined;
  /** Its neighbor table. */
  readonly neighbours: readonly NeighborEntry[] | undefined;
  /** What listens in its own network and in its pods'. */
  readonly sockets: readonly ListeningSocket[] | undefined;
  /** Control planes only. */
  readonly etcd: EtcdExamination | undefined;
}

export interface EtcdExamination {
  readonly status: EtcdStatus;
  /** This member's own view. */
  readonly members: readonly EtcdMember[];
  /** Those that this member has raised itself. */
  readonly alarms: readonly string[];
  /** Its log messages about a slow disk within the last minutes, the newest last. */
  readonly slow: readonly string[];
}

export interface ClusterExamination {
  readonly silent?: never;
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
  /** Conditions that are not as they should be: Ready not True, or a pressure that is. */
  readonly troubles: readonly { readonly type: string; readonly message: string }[];
  readonly ready: boolean;
  /** When its kubelet last renewed its lease, by the kubelet's clock. */
  readonly renewed: Date | undefined;
}

export interface PodState {
  readonly namespace: string;
  readonly name: string;
  readonly node: string | undefined;
  readonly labels: Readonly<Record<string, string>>;
  readonly ready: boolean;
}

export interface WorkloadState {
  readonly kind: "DaemonSet" | "Deployment" | "StatefulSet";
  readonly namespace: string;
  readonly name: string;
  readonly wanted: number;
  readonly ready: number;
  readonly isNetworkAgent?: true;
}

/** The nodes that answered. */
export function reachableNodes({
  nodes,
}: Examination): readonly ({ readonly node: CastleNode } & NodeState)[] {
  return nodes.flatMap((one) => (one.silent === undefined ? [one] : []));
}

export function reachableControlPlanes(
  examination: Examination,
): readonly ({ readonly node: CastleNode } & NodeState)[] {
  return reachableNodes(examination).filter(({ node }) => node.role === "controlplane");
}

/** The versions that run, each as often as it was seen. */
export function runningVersions(examination: Examination) {
  const { cluster } = examination;
  return {
    Talos: reachableNodes(examination).map(({ talos }) => talos),
    Kubernetes:
      cluster.silent === undefined ? [cluster.version, ...cluster.nodes.map(({ kubelet }) => kubelet)] : [],
  };
}
