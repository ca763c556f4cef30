import type { App } from "../apps/app.ts";
import type { Finding } from "../doctor/finding.ts";

/** All that the dashboard's page shows of one cluster, and `castle dashboard -o json` prints. Times are ISO 8601. */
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
  readonly support: readonly DashboardSupport[];
  /** castle's runs of the last day, the newest first. */
  readonly runs: readonly DashboardRun[];
  /** What happened during the last day, the newest first: castle's runs, and what it has seen change. */
  readonly events: readonly DashboardEvent[];
  /** What was measured during the last day. */
  readonly charts: readonly DashboardChart[];
  /** What cannot be read at the moment: what is shown of it is from before. */
  readonly silent: readonly DashboardSilence[];
  /** The spec's path, for the commands that are shown; absent: commands find it by themselves. */
  readonly file?: string;
}

export interface DashboardApp extends App {
  /** What a browser on this machine opens, by address. */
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
  /** What follows from it. */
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
  /** Since when the machine is off; undefined: it is on, or was off before the dashboard looked. */
  readonly offSince?: string;
  /** Since when nothing new is known of what runs on it; undefined: it was asked just now. */
  readonly silentSince?: string;
  /** Talos' stage, or why it is unknown. */
  readonly stage: string;
  readonly etcd?: "leader" | "voter" | "learner";
  readonly vip: boolean;
  readonly kubernetes: "ready" | "not-ready" | "missing" | "unknown";
  /** Without the leading v. */
  readonly talos?: string;
  readonly kubelet?: string;
  /** Share of the machine's processors, and bytes, as the hypervisor sees them. */
  readonly load?: { readonly processors: number; readonly memory: number; readonly totalMemory: number };
  /** Bytes. */
  readonly dataDisk?: { readonly size: number; readonly free: number };
}

export interface DashboardSite {
  readonly name: string;
  readonly host: string;
  /** What a browser on this machine opens. */
  readonly url: string;
  readonly certificate: "pending" | "valid" | "failed" | "none";
  readonly daysLeft?: number;
  /** The image's tag. */
  readonly release?: string;
  readonly page?: SitePage;
}

/** What a visitor gets. */
export interface SitePage {
  /** What a browser on this machine opens. */
  readonly url?: string;
  readonly title?: string;
  readonly milliseconds?: number;
  /** Why there is no page. */
  readonly failed?: string;
  /** Path of the page's picture or icon on the same host. */
  readonly picture?: string;
}

export type DashboardBackups = (
  | { readonly place: string; readonly newest?: string; readonly proved: boolean; readonly late?: boolean }
  | { readonly silent: string }
) & { readonly schedule?: { readonly cron: string; readonly problem?: string } };

export interface DashboardSupport {
  readonly product: "Talos" | "Kubernetes";
  readonly version: string;
  /** The last day of upstream's support; undefined: it is not known yet. */
  readonly ends?: string;
  readonly daysLeft?: number;
}

export interface DashboardRun {
  readonly verb: string;
  readonly started: string;
  readonly state: "running" | "killed" | "done" | "failed";
  readonly ended?: string;
  readonly error?: string;
  /** Seconds that it takes, by the last run of the same command that was done. */
  readonly expected?: number;
  /** Of a killed run: the command that goes on. */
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
  /** What it waits for, or what came of it. */
  readonly message?: string;
  readonly done?: number;
  readonly total?: number;
  /** The node that it works on. */
  readonly node?: string;
}

export interface DashboardEvent {
  readonly at: string;
  /** When it ended; undefined: it took no time, or goes on. */
  readonly until?: string;
  readonly ongoing?: true;
  /** It happened at some moment in between, while no dashboard was open. */
  readonly unwatched?: true;
  readonly kind: DashboardEventKind;
  /** What it is about: a command, a node, a site. */
  readonly object: string;
  readonly text: string;
  readonly state: "good" | "warning" | "bad" | "working" | "info";
}

/** `machine`: power and restarts; `leader`: of etcd; `vip`: its holder. */
export type DashboardEventKind = "run" | "release" | "machine" | "leader" | "vip" | "finding";

/** Values at equal distances, from the oldest to the newest. */
export interface DashboardChart {
  /** `cpu` and `memory`: used shares of each node's; `answer`: seconds of each site's page; `requests`: a second, at the ingress. */
  readonly kind: "cpu" | "memory" | "answer" | "requests";
  readonly source: "castle" | "prometheus";
  /** When the first value was measured. */
  readonly from: string;
  /** Seconds from one value to the next. */
  readonly step: number;
  /** A node's, a site's; null: nobody measured. */
  readonly lines: readonly { readonly object: string; readonly values: readonly (number | null)[] }[];
}
