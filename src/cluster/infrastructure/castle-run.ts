import type { RegistryClient } from "../../clients/registry/registry-client.ts";
import type { Report } from "../../support/journal/step.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import type { MachineRun } from "../../clients/machines/provider.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import type { Castle } from "../../spec/castle.ts";
import type { Secret } from "../../support/secret.ts";
import type { Effect } from "./effects.ts";
import type { CastleHome } from "./home.ts";
import type { Infrastructure } from "./infrastructure.ts";
import type { Talosctl } from "../../clients/talos/talosctl.ts";

/** Everything that an operation on a cluster needs; created once, by the command line. */
export interface CastleRun {
  readonly castle: Castle;
  readonly home: CastleHome;
  readonly infrastructure: Infrastructure;
  readonly store: SecretStore;
  readonly programs: MachineRun["programs"] & {
    /** The talosctl that generates secrets and configurations. */
    readonly talosctl: Talosctl["path"];
  };
  /** For a pod network that Helm installs. */
  readonly charts?: ChartSources;
  /** Inputs for the platform; only if the spec has gitops and the run may change the cluster. */
  readonly platform?: PlatformInputs | undefined;
  /** Only if the spec names a registry for them and the run may change the cluster. */
  readonly ownImages?: OwnImages | undefined;
  /** Undefined: all of castle's own images are available. */
  readonly imageSources?: ImageSources | undefined;
  /** An etcd snapshot to start from instead of an empty etcd; only for a restore. */
  readonly snapshot?: Uint8Array | undefined;
  /** Puts volumes on the data disks. `up` calls it once the movers run, and binds claims to their data afterward. */
  readonly restoreVolumes?: ((api: KubernetesApi) => Promise<void>) | undefined;
  /** The volumes that the cluster's backups have. @throws CastleError backup/place */
  readonly listBackedUpVolumes?:
    | (() => Promise<readonly { readonly claim: string; readonly node: string }[]>)
    | undefined;
  /** The command, for messages. */
  readonly verb?: string;
  /** The effects that were checked and agreed to. Undefined: a temporary cluster, which has nothing to lose. */
  readonly effects?: readonly Effect[];
  /** Before a running node is changed: refuses an untested release that the plan could not see, or a weaker backup schedule. */
  readonly recheck?: () => Promise<void>;
  /** Checks further effects that the operation has found to be necessary, asks for them, and adds them to the plan. */
  readonly extendPlan?: (effects: readonly Effect[]) => Promise<void>;
  /** Shows a change that completes "This will …", and returns whether the user agrees. Absent: nobody can. */
  readonly confirm?: ((what: string) => Promise<boolean>) | undefined;
  /** The same for the disk of a physical machine, which the agreement to another change does not cover. */
  readonly confirmErase?: CastleRun["confirm"];
  /** The physical workers that did not respond; `up` adds to them. Undefined: it waits for every node. */
  readonly absentNodes?: Set<string>;
  /** NAMESPACE/NAME of the PodDisruptionBudgets that a drain may override. */
  readonly ignoredBudgets?: readonly string[] | undefined;
  /** The budgets that had a healthy pod before any of this run's drains. Each drain adds to them. */
  readonly healthyBudgets?: Set<string>;
  /** Workloads that cannot start do not fail the run. The caller waits for the cluster's health and reports them. */
  readonly isRestore?: boolean;
  readonly report: Report;
  /**
   * Milliseconds that one wait for the cluster may take: for a machine to boot and answer, for etcd to have its voters,
   * for all nodes to be Ready.
   */
  readonly timeout: number;
  readonly now: () => Date;
  readonly signal: AbortSignal;
}

interface ChartSources {
  /** The spec's folder, against which local chart paths are resolved. */
  readonly folder: string;
  readonly insecureRegistries: readonly string[];
  /** These return a path, and download what is missing. */
  readonly findHelm: () => Promise<string>;
  readonly findCilium: () => Promise<string>;
}

/** Images that castle builds itself, and the spec's registry from which the nodes pull them. */
export interface OwnImages {
  readonly registry: RegistryClient;
  /** The folder of each image's OCI layout, by the image's full name: `registry.lan/example/exporter:v1`. */
  readonly layouts: ReadonlyMap<string, string>;
}

/** Where the images that are compiled with Go can come from. */
export interface ImageSources {
  /** Whether this machine has the part, or is building it. */
  readonly hasPart: (name: string) => Promise<boolean>;
  /** The registry that the nodes pull them from. */
  readonly openRegistry: () => Promise<Pick<RegistryClient, "digest">>;
}

/** The inputs for the platform on this machine; put together by the command line. */
export interface PlatformInputs {
  /** Folders with the upstream projects' YAML, by the name of their part. */
  readonly manifests: Readonly<Record<string, string>>;
  /** The page for unpublished sites. */
  readonly placeholder: {
    /** Folders of the page, and of nginx's configuration if the base image lacks it. */
    readonly pages: string;
    readonly configuration?: string;
    /** Finds or pulls the base image. @returns its OCI layout */
    readonly provideBase: () => Promise<string>;
  };
  /** The environment for castle's own Git: PATH, HOME, proxies. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The webhook for alerts, if it comes from outside the spec. */
  readonly webhook?: Secret | undefined;
  /** For an HTTPS repository: USER:TOKEN or a token; undefined: the secret store's. */
  readonly gitToken?: Secret | undefined;
  /** The same for Flux, which only reads. */
  readonly gitReadToken?: Secret | undefined;
  /** Overwrite manual changes in castle's generated folder. */
  readonly overwrite: boolean;
}
