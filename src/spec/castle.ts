import type { Infer } from "../support/documents.ts";
import type { Secret } from "../support/secret.ts";
import type { Receivers, WebhookService } from "./receivers.ts";
import type { Path } from "./problem.ts";
import type { ReferencedFile, Template } from "./references.ts";
import type { Hypervisor } from "./hypervisor.ts";
import type { MetalSettings } from "./metal.ts";
import type { deviceKeys } from "./schema-devices.ts";
import type { DnsProvider, IngressService } from "./schema-ingress.ts";

/**
 * The cluster that a castle.yaml describes, with every default applied and every derived name, address, MAC and VM ID
 * filled in. Made by `resolve`, read by every other part of castle; plain data, no methods.
 */
export interface Castle {
  readonly name: string;
  readonly network: Network;
  /** Control planes, workers, then the pools by name; each in the order of its addresses. */
  readonly nodes: readonly CastleNode[];
  readonly hypervisor: Hypervisor;
  readonly talos: TalosSettings;
  readonly kubernetes: { readonly version: string };
  readonly loadBalancer?: {
    /** Absent: MetalLB. */
    readonly provider?: "cilium" | "external";
    /** FIRST-LAST, both included. Only an external load balancer can be without. */
    readonly pool?: string;
  };
  readonly ingress?: {
    /** Absent: the first of the pool, or any that an external load balancer assigns. */
    readonly address?: string;
    readonly service?: IngressService;
    readonly tls?: CertificateSettings;
    /** Hosts of HTTPRoutes, which castle's Gateway has a certificate for; the first label may be a `*`. */
    readonly hosts?: readonly string[];
  };
  /** Installed in this order, after the pod network and before the platform. */
  readonly bootstrap?: readonly Bootstrap[];
  /** Without it, the platform is not installed. */
  readonly gitops?: GitopsSettings;
  /** HOST/FOLDER for castle's own images. Absent in a lab, whose registry serves them. */
  readonly registry?: string;
  /** Absent means the encrypted file. */
  readonly secrets?: SecretStore;
  readonly monitoring?: MonitoringSettings;
  readonly backup: BackupSettings;
  readonly upgrade?: { readonly checks: readonly UpgradeCheck[] };
  readonly disks?: { readonly encryption?: DiskEncryption };
  readonly sites?: readonly Site[];
  /** The files that the spec names with "@path", by their paths from its folder, and its values by their placeholders. */
  readonly files?: ReadonlyMap<string, ReferencedFile>;
}

interface CertificateSettings extends IssuerSettings {
  /** Additional issuers for the user's own workloads, by name. */
  readonly issuers?: Readonly<Record<string, IssuerSettings>>;
  /** Use the user's cert-manager. By default, castle installs one. */
  readonly certManager?: "external";
  /** Where cert-manager checks DNS challenges: ADDRESS:PORT or an https URL. Empty: at the cluster's DNS. */
  readonly recursiveNameservers?: readonly string[];
  readonly recursiveNameserversOnly?: boolean;
}

export interface IssuerSettings {
  /** letsencrypt, letsencrypt-staging (in a lab its own ACME server answers for both) or the address of a directory. */
  readonly acme: string;
  /** The contact address. It is not sent to Let's Encrypt, which sends no mail. */
  readonly email?: string;
  /** PEM of a private authority's root; absent: public authorities. */
  readonly ca?: string;
  /** The external account's key ID. The key is in the secret store. */
  readonly eab?: string;
  readonly dns?: DnsSettings;
}

/** Settings for DNS challenges. */
export interface DnsSettings {
  readonly provider: DnsProvider;
  /** The provider's settings in cert-manager format, without the Secret reference. */
  readonly settings: Readonly<Record<string, unknown>>;
  /** By default, all names use DNS challenges. */
  readonly zones?: readonly string[] | undefined;
}

export const OPTIONAL_CONTROLLERS = [
  "notification-controller",
  "image-reflector-controller",
  "image-automation-controller",
  "source-watcher",
] as const;

export interface GitopsSettings {
  /** Absent in a lab: the repository that the lab's own Git server keeps for this cluster. */
  readonly repository?: string;
  /** PEM: the root of a private authority, which certifies the repository's server. */
  readonly ca?: string;
  readonly branch: string;
  /** Inside the repository, for example clusters/fortress. */
  readonly path: string;
  /** The user's Flux trees, from the root of the repository. Absent: each folder in PATH/apps is an application. */
  readonly apps?: readonly string[];
  /** Flux controllers besides the source, kustomize and Helm controllers. */
  readonly components?: readonly (typeof OPTIONAL_CONTROLLERS)[number][];
}

type SecretStore =
  | { readonly kind: "file" }
  | {
      readonly kind: "infisical";
      readonly project: string;
      readonly environment: string;
      /** Infisical's cloud by default. */
      readonly url?: string;
    };

/** A check that must pass between nodes: a URL that returns a page, or a shell command. */
export type UpgradeCheck = { readonly url: string } | { readonly command: string };

interface BackupSettings {
  /** A folder, relative to the spec, or an s3:// or sftp:// address; absent: the user's data folder. */
  readonly to?: string;
  /** Five cron fields or a macro such as `@daily`, in UTC; `to` is then S3. */
  readonly schedule?: string;
  readonly keep?: number;
  readonly keepDays?: number;
  readonly keepDaily?: number;
  readonly keepWeekly?: number;
  readonly keepMonthly?: number;
  /** As in `Receivers`. */
  readonly ping?: Secret;
  readonly pingToken?: Secret;
  /** For a Prometheus that castle does not manage. */
  readonly metrics?: boolean;
  readonly volumes: VolumeSelection & { readonly include: readonly string[] };
  /** castle.yaml says at most which volumes to back up and for how long, so a backup is due only for data. */
  readonly isSelectionOnly?: true;
  /** `backup: off`: data without a recent backup is no finding. Commands still take backups. */
  readonly isOff?: true;
  /** The age at which a backup is overdue. */
  readonly maxAgeHours: number;
}

interface MonitoringSettings {
  readonly prometheus: boolean;
  readonly grafana: boolean;
  readonly metricsServer?: boolean;
  /** False if castle's exporter is left out because its image is not available. Not a key of castle.yaml. */
  readonly exporter?: false;
  /** Where alerts go: an address, or "secret" for one that the secret store keeps. */
  readonly webhook?: string;
  /** The service behind an address that the secret store keeps. Not a key of castle.yaml. */
  readonly webhookService?: WebhookService | undefined;
  readonly receivers?: Receivers;
  /** As in `Receivers`. */
  readonly heartbeat?: Secret;
  readonly heartbeatToken?: Secret;
}

export interface DiskEncryption {
  readonly key: "static" | "nodeID" | "tpm" | { readonly kms: string };
  /** Whether STATE is encrypted besides EPHEMERAL, which is /var. */
  readonly state: boolean;
}

export interface Site {
  readonly name: string;
  readonly host: string;
  /** A folder, relative to the spec. */
  readonly source: string;
  /** Without tag: every release is tagged with its commit. */
  readonly image: string;
  /** Folders of submodules that it does not need, from its own folder. */
  readonly skipSubmodules?: readonly string[];
}

export interface Network {
  /** For example 192.168.1.0/24. */
  readonly cidr: string;
  readonly prefix: number;
  readonly gateway: string;
  /** Absent: castle reaches the API at the control planes' own addresses. See `apiAddress`. */
  readonly vip?: string;
  /** The URL of the API for nodes and tokens, such as https://k8s.lan:6443. Absent: that of `apiAddress`. */
  readonly endpoint?: string;
  /** The vip-warden image. Without it, VIP failover takes up to a minute instead of seconds. */
  readonly vipWarden?: string;
  /** Name servers; the gateway by default. */
  readonly dns: readonly string[];
  /** Time servers; none means that the nodes keep the Talos default. */
  readonly ntp: readonly string[];
  readonly vlan?: number;
  /** Of the first network card. */
  readonly mtu?: number;
  /** The pod network, from network.cni or from the patches that turn flannel off. */
  readonly cni: "flannel" | "cilium" | "none";
  /** Whether Talos deploys kube-proxy. */
  readonly kubeProxy: boolean;
  /** Whether Talos deploys CoreDNS. */
  readonly coreDns: boolean;
  readonly cilium?: HelmValues;
  readonly bootstrap?: Bootstrap;
}

/** What castle installs itself, because no GitOps tool runs yet. */
export interface Bootstrap {
  readonly manifests: readonly BootstrapManifest[];
  readonly chart?: BootstrapChart | undefined;
}

export interface HelmValues {
  readonly values: Readonly<Record<string, unknown>>;
  /** They are from an encrypted file or have placeholders, and must stay out of output and Git. */
  readonly encrypted: boolean;
}

export interface BootstrapManifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly namespace?: string | undefined };
}

export interface BootstrapChart extends HelmValues {
  readonly name: string;
  /** With a version. Absent: the chart is on this machine. */
  readonly repository?: string | undefined;
  readonly version?: string | undefined;
  /** Relative to the spec. */
  readonly path?: string | undefined;
  readonly release: string;
  readonly namespace: string;
}

export type Role = "controlplane" | "worker";

export interface CastleNode {
  /** Host name in Talos and Kubernetes, and the machine's name in Proxmox, for example fortress-cp-1. */
  readonly name: string;
  /** The name with its domain, if it has one. */
  readonly hostname?: string;
  readonly role: Role;
  /** controlPlanes, workers, or a key of nodes.pools. */
  readonly pool: string;
  /** Whether pods run here: true for workers, and for control planes without the Kubernetes taint. */
  readonly workloads: boolean;
  readonly address: string;
  /** Upper case, the Proxmox prefix: BC:24:11:xx:xx:xx. Derived from castle and node name. Empty for a physical machine, unless castle.yaml states it. */
  readonly mac: string;
  /** `NO_VM_ID` for a physical machine. */
  readonly vmid: number;
  /** castle.yaml sets the VM ID for this node alone, so the IDs next to it may be taken. */
  readonly hasOwnVmId?: true;
  /** The Proxmox node that carries this machine. A physical machine is its own host. */
  readonly host: string;
  readonly cores: number;
  /** MiB */
  readonly memory: number;
  /** GiB */
  readonly disk: number;
  /** Absent: the hypervisor's. */
  readonly datastore?: string;
  /** Absent: x86-64-v2-AES. */
  readonly cpuType?: string;
  /** Absent: the Proxmox default, i440fx. */
  readonly machine?: "q35" | "i440fx";
  /** Absent: bios. */
  readonly firmware?: "bios" | "uefi";
  /** The machine has a TPM and boots signed images. Implies uefi and q35. Never set for a container. */
  readonly secureBoot?: true;
  /** Only in a lab, whose other machines are containers. */
  readonly driver?: "qemu";
  /** Besides the system disk. */
  readonly disks: readonly DataDisk[];
  /** The disk for volumes, which outlives the machine. */
  readonly storage?: DataDisk;
  /** Besides the first network card. */
  readonly nics: readonly NetworkCard[];
  readonly pci: Infer<typeof deviceKeys.pci>;
  readonly usb: Infer<typeof deviceKeys.usb>;
  /** The topology labels of its host, with the user's on top. */
  readonly labels: Readonly<Record<string, string>>;
  readonly taints: readonly Taint[];
  /** talos.extensions and the node's own. */
  readonly extensions: readonly string[];
  /** Talos machine config patches for only this node. */
  readonly patches: readonly UserPatch[];
  /** Further options of the machine, by their Proxmox names: a whole value, or some parts of it. */
  readonly proxmox?: Readonly<Record<string, string | Readonly<Record<string, string>>>>;
  readonly metal?: MetalSettings;
  /** The node has the configuration of an adopted one, and none of castle's defaults. See also `hasAdoptedMachine`. */
  readonly adopted?: Adoption;
  /** The node as castle.yaml has it, while its machine is one that was created without its entry in `adopted`. */
  readonly declared?: CastleNode;
}

export interface Adoption {
  /** The Talos version whose defaults the machine configuration starts from, such as v1.12. */
  readonly contract: string;
  /** For example metal or nocloud. */
  readonly platform: string;
  /** Takes precedence over the schematic of the node's extensions. */
  readonly schematic?: string | undefined;
  /** The repository of an installer that is not from the public Image Factory. */
  readonly installer?: string | undefined;
  /** Those of the image, before `talos.kernelArgs`. Undefined: unknown if `schematic` is set, and otherwise none. */
  readonly kernelArgs?: readonly string[] | undefined;
  /** Those that the node runs with although its image lacks them. */
  readonly extraKernelArgs?: readonly string[] | undefined;
  /** The names of private arguments, and of the schematic's other parts, such as bootloader. */
  readonly unlisted?: readonly string[] | undefined;
  /** The link with the node's address, such as ens18 or bond0.20. */
  readonly link?: string | undefined;
  /** Proxmox options for a new machine; see `VmShape`. */
  readonly vm?: Readonly<Record<string, string>> | undefined;
  /** That link runs DHCP. */
  readonly dhcp?: boolean | undefined;
  /** The adopted node whose settings an added node has, without its identity. */
  readonly like?: string | undefined;
  /** castle has created the machine, or is about to. Always set with `like`. */
  readonly isSuccessor?: true;
  /** Applied before all other patches. */
  readonly patches: readonly UserPatch[];
}

export interface DataDisk {
  /** GiB */
  readonly size: number;
  /** Absent: the node's. */
  readonly datastore?: string;
}

export interface NetworkCard {
  readonly mac: string;
  readonly bridge: string;
  readonly vlan?: number;
  readonly mtu?: number;
  /** With its prefix, for example 10.0.40.21/24. */
  readonly address?: string;
  /** With neither DHCP nor an address, the card is left to the user's patches. */
  readonly dhcp: boolean;
}

export interface Taint {
  readonly key: string;
  readonly value?: string;
  readonly effect: "NoSchedule" | "PreferNoSchedule" | "NoExecute";
}

export type MachinePatch = Readonly<Record<string, unknown>>;

/** RFC 6902 */
export type JsonOperation =
  | { readonly op: "add" | "replace" | "test"; readonly path: string; readonly value: unknown }
  | { readonly op: "move" | "copy"; readonly path: string; readonly from: string }
  | { readonly op: "remove"; readonly path: string };

/** One document of the user's patches. */
export interface UserPatch {
  readonly content: MachinePatch | readonly JsonOperation[];
  readonly origin: {
    /** The entry of the list in castle.yaml. */
    readonly path: Path;
    /** From the folder of the spec. */
    readonly file?: string;
    /** Where the document begins in that file. */
    readonly line?: number;
  };
  /** SOPS encrypted it, or it has placeholders: its values must stay out of all output. */
  readonly encrypted?: true;
  readonly templates?: readonly Template[];
}

export interface TalosSettings {
  /** With the leading v. */
  readonly version: string;
  /** A discovery service, "off", or undefined: the hypervisor's own (the lab's, the public Talos one). */
  readonly discovery?: string;
  readonly patches: readonly UserPatch[];
  /** Official system extensions by name, for example siderolabs/qemu-guest-agent. */
  readonly extensions: readonly string[];
  /** Part of the image's schematic. */
  readonly kernelArgs: readonly string[];
}

/** Each entry is NAMESPACE/CLAIM or class:NAME, in which * matches any text. */
export interface VolumeSelection {
  readonly include?: readonly string[] | undefined;
  readonly exclude?: readonly string[] | undefined;
}
