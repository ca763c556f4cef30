import { type Method, method } from "./schema.ts";

// TypeScript's view of proto/*.proto: the calls that castle makes, with the fields that it reads. 64-bit numbers are
// decimal strings, enums their names, absent messages null.

export interface NodeResponse {
  /** Which node answered, if the call went through another one. */
  readonly metadata: { readonly hostname: string; readonly error: string } | null;
}

/** Talos responds to every unary call with a list that has one entry per node. */
export interface NodeResponses<Answer> {
  readonly messages: readonly Answer[];
}

interface Timestamp {
  readonly seconds: string;
  readonly nanos: number;
}

export type ApplyMode = "AUTO" | "NO_REBOOT" | "REBOOT" | "STAGED" | "TRY";

interface ApplyConfigurationRequest {
  readonly data: Buffer;
  readonly mode: ApplyMode;
  readonly dryRun: boolean;
  readonly tryModeTimeout?: { readonly seconds: number };
}

export interface AppliedConfiguration extends NodeResponse {
  readonly warnings: readonly string[];
}

export interface VersionResponse extends NodeResponse {
  readonly version: { readonly tag: string; readonly arch: string } | null;
  readonly platform: { readonly name: string; readonly mode: string } | null;
}

export interface ServiceListResponse extends NodeResponse {
  readonly services: readonly {
    readonly id: string;
    readonly state: string;
    readonly events: {
      readonly events: readonly {
        readonly msg: string;
        readonly state: string;
        readonly ts: Timestamp | null;
      }[];
    } | null;
    readonly health: {
      readonly unknown: boolean;
      readonly healthy: boolean;
      readonly lastMessage: string;
    } | null;
  }[];
}

export interface EtcdMembersResponse extends NodeResponse {
  readonly members: readonly {
    readonly id: string;
    readonly hostname: string;
    readonly peerUrls: readonly string[];
    readonly isLearner: boolean;
  }[];
}

export interface EtcdStatusResponse extends NodeResponse {
  readonly memberStatus: {
    readonly memberId: string;
    readonly leader: string;
    readonly isLearner: boolean;
    readonly protocolVersion: string;
    readonly storageVersion: string;
    readonly dbSize: string;
    readonly dbSizeInUse: string;
    readonly raftIndex: string;
    readonly errors: readonly string[];
  } | null;
}

export interface EtcdAlarmsResponse extends NodeResponse {
  readonly memberAlarms: readonly {
    readonly memberId: string;
    readonly alarm: "NONE" | "NOSPACE" | "CORRUPT";
  }[];
}

export interface MemoryResponse extends NodeResponse {
  /** KiB */
  readonly meminfo: { readonly memtotal: string } | null;
}

export interface SystemStatResponse extends NodeResponse {
  /** Seconds since 1970. */
  readonly bootTime: string;
}

export interface ActorResponse extends NodeResponse {
  readonly actorId: string;
}

export interface WireEvent extends NodeResponse {
  readonly id: string;
  readonly data: { readonly type_url: string; readonly value: Buffer } | null;
}

interface EventsRequest {
  readonly tailEvents: number | undefined;
  readonly tailId: string | undefined;
}

interface LogsRequest {
  readonly namespace: string;
  readonly id: string;
  readonly driver: "CONTAINERD" | "CRI";
  readonly follow: boolean;
  readonly tailLines: number;
}

export interface Chunk extends NodeResponse {
  readonly bytes: Buffer;
}

export interface FileResponse extends NodeResponse {
  /** Relative to the requested folder, which is "." itself. */
  readonly relativeName: string;
  /** Seconds since 1970. */
  readonly modified: string;
  readonly size: string;
  readonly isDir: boolean;
  /** The target of a symbolic link. */
  readonly link: string;
  readonly error: string;
}

interface ImagePullRequest {
  readonly namespace: "NS_SYSTEM" | "NS_CRI";
  readonly reference: string;
}

export interface MountsResponse extends NodeResponse {
  /** Bytes. */
  readonly stats: readonly {
    /** The device, or what the driver shows instead, such as SERVER:/SHARE. */
    readonly filesystem: string;
    readonly size: string;
    readonly available: string;
    readonly mountedOn: string;
  }[];
}

/** In the containerd that also runs the pods, next to the images of etcd and the kubelet. */
interface SystemImages {
  readonly driver: "CRI";
  readonly namespace: "NS_SYSTEM";
}

interface UpgradeRequest {
  readonly image: string;
  /** Keeps /var; older nodes without it would wipe the disk. */
  readonly preserve: true;
  readonly stage: false;
  readonly force: false;
}

export interface InstallProgress {
  readonly progress: { readonly message?: string; readonly exitCode?: number } | null;
}

interface ContainersRequest {
  readonly namespace: string;
  readonly driver: "CONTAINERD" | "CRI";
}

export interface ContainersResponse extends NodeResponse {
  readonly containers: readonly {
    /** NAMESPACE/NAME for a pod, with a suffix for a container. */
    readonly id: string;
    readonly podId: string;
    /** The last part of its path; only the pod's own entry has it. */
    readonly networkNamespace: string;
  }[];
}

interface NetstatRequest {
  readonly filter: "ALL" | "CONNECTED" | "LISTENING";
  readonly feature: { readonly pid: boolean };
  readonly l4proto: {
    readonly tcp: boolean;
    readonly tcp6: boolean;
    readonly udp: boolean;
    readonly udp6: boolean;
  };
  readonly netns: { readonly hostnetwork: boolean; readonly allnetns: boolean };
}

export interface NetstatResponse extends NodeResponse {
  readonly connectrecord: readonly {
    readonly localip: string;
    readonly localport: number;
    readonly state: string;
    readonly netns: string;
  }[];
}

interface ResetRequest {
  readonly graceful: boolean;
  readonly reboot: boolean;
  readonly systemPartitionsToWipe: readonly { readonly label: string; readonly wipe: boolean }[];
  readonly mode: "ALL" | "SYSTEM_DISK" | "USER_DISKS";
}

export interface WireResource {
  readonly metadata: {
    readonly namespace: string;
    readonly type: string;
    readonly id: string;
    readonly version: string;
    readonly phase: string;
    readonly created?: { readonly seconds: string } | null;
  } | null;
  readonly spec: { readonly yamlSpec: string } | null;
}

export interface ResourceKind {
  readonly namespace: string;
  readonly type: string;
}

type Nothing = Record<string, never>;

interface BootstrapRequest {
  /** Start from the snapshot that EtcdRecover has brought. */
  readonly recoverEtcd: boolean;
}

const machine = <Request extends object, Answer>(name: string): Method<Request, NodeResponses<Answer>> =>
  method("machine", name);

export const calls = {
  applyConfiguration: machine<ApplyConfigurationRequest, AppliedConfiguration>("ApplyConfiguration"),
  bootstrap: machine<BootstrapRequest, NodeResponse>("Bootstrap"),
  containers: machine<ContainersRequest, ContainersResponse>("Containers"),
  etcdAlarmList: machine<Nothing, EtcdAlarmsResponse>("EtcdAlarmList"),
  etcdForfeitLeadership: machine<Nothing, NodeResponse & { readonly member: string }>(
    "EtcdForfeitLeadership",
  ),
  etcdDowngradeCancel: machine<Nothing, NodeResponse>("EtcdDowngradeCancel"),
  etcdDowngradeEnable: machine<{ readonly version: string }, NodeResponse>("EtcdDowngradeEnable"),
  etcdDowngradeValidate: machine<{ readonly version: string }, NodeResponse>("EtcdDowngradeValidate"),
  etcdLeaveCluster: machine<Nothing, NodeResponse>("EtcdLeaveCluster"),
  etcdMemberList: machine<{ readonly queryLocal: boolean }, EtcdMembersResponse>("EtcdMemberList"),
  etcdRecover: machine<{ readonly bytes: Uint8Array }, NodeResponse>("EtcdRecover"),
  etcdRemoveMemberById: machine<{ readonly memberId: string }, NodeResponse>("EtcdRemoveMemberByID"),
  etcdStatus: machine<Nothing, EtcdStatusResponse>("EtcdStatus"),
  imagePull: machine<ImagePullRequest, NodeResponse>("ImagePull"),
  memory: machine<Nothing, MemoryResponse>("Memory"),
  mounts: machine<Nothing, MountsResponse>("Mounts"),
  netstat: machine<NetstatRequest, NetstatResponse>("Netstat"),
  reboot: machine<Nothing, ActorResponse>("Reboot"),
  reset: machine<ResetRequest, ActorResponse>("Reset"),
  rollback: machine<Nothing, NodeResponse>("Rollback"),
  metaWrite: machine<{ readonly key: number; readonly value: Buffer }, NodeResponse>("MetaWrite"),
  serviceList: machine<Nothing, ServiceListResponse>("ServiceList"),
  serviceRestart: machine<{ readonly id: string }, NodeResponse>("ServiceRestart"),
  serviceStart: machine<{ readonly id: string }, NodeResponse>("ServiceStart"),
  shutdown: machine<{ readonly force: boolean }, ActorResponse>("Shutdown"),
  systemStat: machine<Nothing, SystemStatResponse>("SystemStat"),
  upgrade: machine<UpgradeRequest, ActorResponse>("Upgrade"),
  version: machine<Nothing, VersionResponse>("Version"),

  /** Talos 1.13 and newer. */
  pullSystemImage: method<
    { readonly containerd: SystemImages; readonly imageRef: string },
    { readonly name: string }
  >("images", "Pull"),
  /** Talos 1.13 and newer. */
  installSystem: method<
    { readonly containerd: SystemImages; readonly source: { readonly imageName: string } },
    InstallProgress
  >("lifecycle", "Upgrade"),

  affiliateDelete: method<{ readonly clusterId: string; readonly affiliateId: string }, Nothing>(
    "discovery",
    "AffiliateDelete",
  ),
  affiliateList: method<
    { readonly clusterId: string },
    { readonly affiliates: readonly { readonly id: string }[] }
  >("discovery", "List"),

  /** Answered by etcd itself, not by the machine API. */
  etcdMemberPromote: method<{ readonly ID: string }, Nothing>("etcd", "MemberPromote"),

  etcdSnapshot: method<Nothing, Chunk>("machine", "EtcdSnapshot"),
  events: method<EventsRequest, WireEvent>("machine", "Events"),
  kubeconfig: method<Nothing, Chunk>("machine", "Kubeconfig"),
  list: method<{ readonly root: string; readonly recurse?: boolean }, FileResponse>("machine", "List"),
  logs: method<LogsRequest, Chunk>("machine", "Logs"),
  read: method<{ readonly path: string }, Chunk>("machine", "Read"),

  getResource: method<
    ResourceKind & { readonly id: string; readonly options: Nothing },
    { readonly resource: WireResource | null }
  >("resources", "Get"),
  listResources: method<
    ResourceKind & { readonly options: Nothing },
    { readonly resource: WireResource | null }
  >("resources", "List"),
} as const;
