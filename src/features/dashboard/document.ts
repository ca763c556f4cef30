import type { ClaimState } from "../../cluster/volumes/claim-text.ts";
import type { App } from "../../cluster/platform/apps/app.ts";
import type { Finding } from "../../manifests/read/finding.ts";

/** The dashboard's data for one cluster, also printed by `castle dashboard -o json`. Times are ISO 8601. */
export interface DashboardDocument {
  readonly castle: string;
  readonly verdict: DashboardVerdict;
  readonly nodes: readonly DashboardNode[];
  readonly sites: readonly DashboardSite[];
  readonly apps: readonly DashboardApp[];
  /** The platform. */
  readonly components: readonly {
    readonly name: string;
    readonly ready: boolean;
    readonly applying: boolean;
    readonly message: string;
  }[];
  readonly findings: readonly Finding[];
  readonly backups: DashboardBackups;
  /** Undefined until they have been checked. */
  readonly claims?: DashboardClaims | undefined;
  readonly support: readonly DashboardSupport[];
  /** castle's runs of the last day, the newest first. */
  readonly runs: readonly DashboardRun[];
  /** The runs and observed changes of the last day, newest first. */
  readonly events: readonly DashboardEvent[];
  /** The metrics of the last day. */
  readonly charts: readonly DashboardChart[];
  /** Sources that are currently unavailable. Their last known data is shown. */
  readonly silent: readonly DashboardSilence[];
  /** The file to pass to commands with -f; absent for the default file. */
  readonly file?: string;
}

export interface DashboardApp extends App {
  /** The URL for a browser on this machine, by address. */
  readonly links: Readonly<Record<string, string>>;
}

export interface DashboardSilence {
  readonly source: string;
  readonly reason: string;
  readonly since: string;
  /** The next command, or the change to make. */
  readonly fix?: string;
}

export interface DashboardVerdict {
  readonly state: "healthy" | "warning" | "critical" | "unknown" | "working";
  /** One sentence with the cause. */
  readonly text: string;
  /** When the cause began; the page counts from there. */
  readonly since?: string;
  /** The impact of the problem. */
  readonly consequence?: string;
  /** The next command, or the change to make. */
  readonly fix?: string;
}

export interface DashboardNode {
  readonly name: string;
  readonly role: "controlplane" | "worker";
  readonly pool: string;
  readonly address: string;
  readonly host: string;
  readonly power: "running" | "stopped" | "missing" | "unknown";
  /** When the machine was powered off; undefined if it is on, or was already off when the dashboard started. */
  readonly offSince?: string;
  /** When the node's status became unavailable; undefined if it is current. */
  readonly silentSince?: string;
  /** Its host is in maintenance. */
  readonly maintenance?: boolean;
  /** The Talos stage, or why it is unknown. */
  readonly stage: string;
  readonly etcd?: "leader" | "voter" | "learner";
  readonly vip: boolean;
  /** The fields that the node did not report, so it may still be a member of etcd or hold the VIP. */
  readonly unknown?: readonly ("etcd" | "vip")[];
  readonly kubernetes: "ready" | "not-ready" | "missing" | "unknown";
  /** Without the leading v. */
  readonly talos?: string;
  readonly kubelet?: string;
  /** CPU utilization as a fraction and memory in bytes, as reported by the hypervisor. */
  readonly load?: { readonly processors: number; readonly memory: number; readonly totalMemory: number };
  /** Bytes. */
  readonly dataDisk?: { readonly size: number; readonly free: number };
}

export interface DashboardSite {
  readonly name: string;
  readonly host: string;
  /** The URL for a browser on this machine. */
  readonly url: string;
  readonly certificate: "pending" | "valid" | "failed" | "none";
  readonly daysLeft?: number;
  /** The image's tag. */
  readonly release?: string;
  readonly page?: SitePage;
}

/** The result of requesting a site's home page. */
export interface SitePage {
  /** The URL for a browser on this machine. */
  readonly url?: string;
  readonly title?: string;
  readonly milliseconds?: number;
  /** Why there is no page. */
  readonly failed?: string;
  /** Path of the page's picture or icon on the same host. */
  readonly picture?: string;
}

export type DashboardBackups = (
  | {
      readonly place: string;
      readonly newest?: string;
      readonly proved: boolean;
      readonly late?: boolean;
      /** What the verification does not cover. */
      readonly limits?: readonly string[];
    }
  | { readonly silent: string }
) & { readonly schedule?: { readonly cron: string; readonly problem?: string } };

export type DashboardClaims = readonly ClaimState[] | { readonly silent: string };

export interface DashboardSupport {
  readonly product: "Talos" | "Kubernetes";
  readonly version: string;
  /** The last day of upstream's support; undefined if it is not known yet. */
  readonly ends?: string;
  readonly daysLeft?: number;
}

export interface DashboardRun {
  readonly verb: string;
  readonly started: string;
  readonly state: "running" | "killed" | "done" | "failed";
  readonly ended?: string;
  readonly error?: string;
  /** The expected duration in seconds, based on the last successful run of the same command. */
  readonly expected?: number;
  /** The command that resumes an interrupted run. */
  readonly resume?: string;
  readonly warnings?: readonly { readonly message: string; readonly hint?: string }[];
  readonly steps: readonly DashboardStep[];
}

export interface DashboardStep {
  readonly id: string;
  readonly title: string;
  readonly state: "running" | "done" | "failed" | "skipped";
  readonly started: string;
  readonly milliseconds?: number;
  /** What the step is waiting for, or its result. */
  readonly message?: string;
  readonly done?: number;
  readonly total?: number;
  /** The node that it works on. */
  readonly node?: string;
}

export interface DashboardEvent {
  readonly at: string;
  /** When the event ended; undefined if it was instantaneous or is ongoing. */
  readonly until?: string;
  readonly ongoing?: true;
  /** It happened between `at` and `until`, while no dashboard was open. */
  readonly unwatched?: true;
  readonly kind: DashboardEventKind;
  /** What it is about: a command, a node, a site. */
  readonly object: string;
  readonly text: string;
  readonly state: "good" | "warning" | "bad" | "working" | "info";
}

/** `machine`: power and restarts; `leader`: of etcd; `vip`: its holder. */
export type DashboardEventKind = "run" | "release" | "machine" | "leader" | "vip" | "finding";

/** Evenly spaced values, oldest first. */
export interface DashboardChart {
  /** `cpu` and `memory`: utilization by node; `answer`: response seconds by site; `requests`: ingress requests per second. */
  readonly kind: "cpu" | "memory" | "answer" | "requests";
  readonly source: "castle" | "prometheus";
  /** When the first value was measured. */
  readonly from: string;
  /** Seconds from one value to the next. */
  readonly step: number;
  /** One line per node or site. Missing values are null. */
  readonly lines: readonly { readonly object: string; readonly values: readonly (number | null)[] }[];
}
