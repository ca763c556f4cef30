import { z } from "zod";
import { appShape } from "../../cluster/platform/apps/app.ts";
import { siteStatus } from "../../cluster/platform/documents.ts";
import { claimState } from "../../cluster/volumes/documents.ts";
import { finding } from "../../manifests/read/documents.ts";
import { type Infer, pool, role, warnings } from "../../support/documents.ts";

const schedule = z.object({ cron: z.string(), problem: z.string().optional() }).optional();
const time = z.string().describe("ISO 8601");

const step = z.object({
  id: z.string(),
  title: z.string(),
  state: z.enum(["running", "done", "failed", "skipped"]),
  started: time,
  milliseconds: z.number().optional().describe("Milliseconds"),
  message: z.string().optional().describe("What the step is waiting for, or its result"),
  done: z.number().optional(),
  total: z.number().optional(),
  node: z.string().optional().describe("The node that it works on"),
});

/** The dashboard's data for one cluster. */
const castle = z.object({
  castle: z.string(),
  verdict: z.object({
    state: z.enum(["healthy", "warning", "critical", "unknown", "working"]),
    text: z.string().describe("One sentence with the cause"),
    since: time.optional().describe("When the cause began"),
    consequence: z.string().optional().describe("The impact of the problem"),
    fix: z.string().optional().describe("The next command, or the change to make"),
  }),
  nodes: z.array(
    z.object({
      name: z.string(),
      role,
      pool,
      address: z.string(),
      host: z.string(),
      power: z.enum(["running", "stopped", "missing", "unknown"]),
      maintenance: z.boolean().optional().describe("Its host is in maintenance"),
      offSince: time
        .optional()
        .describe(
          "When the machine was powered off; absent if it is on, or was already off when the dashboard started",
        ),
      silentSince: time.optional().describe("When the node's status became unavailable"),
      stage: z.string().describe("The Talos stage, or why it is unknown"),
      etcd: z.enum(["leader", "voter", "learner"]).optional(),
      vip: z.boolean(),
      unknown: z
        .array(z.enum(["etcd", "vip"]))
        .optional()
        .describe(
          "The fields that the node did not report, so it may still be a member of etcd or hold the VIP",
        ),
      kubernetes: z.enum(["ready", "not-ready", "missing", "unknown"]),
      talos: z.string().optional().describe("The version, without the leading v"),
      kubelet: z.string().optional(),
      dataDisk: z.object({ size: z.number(), free: z.number() }).optional().describe("Bytes"),
      load: z
        .object({
          processors: z.number().describe("CPU utilization as a fraction"),
          memory: z.number().describe("Bytes"),
          totalMemory: z.number().describe("Bytes"),
        })
        .optional(),
    }),
  ),
  sites: z.array(
    siteStatus.extend({
      daysLeft: z.int().optional(),
      release: z.string().optional().describe("The image's tag"),
      page: z
        .object({
          title: z.string().optional(),
          milliseconds: z.number().optional(),
          failed: z.string().optional().describe("Why the page could not be loaded"),
          picture: z.string().optional().describe("Path of the page's picture or icon on the same host"),
        })
        .optional(),
    }),
  ),
  apps: z.array(
    appShape.extend({
      links: z.record(z.string(), z.string()).describe("The URL for a browser on this machine, by address"),
    }),
  ),
  components: z.array(
    z.object({
      name: z.string(),
      ready: z.boolean(),
      applying: z.boolean().describe("Flux is applying a new revision"),
      message: z.string(),
    }),
  ),
  findings: z.array(finding),
  backups: z.union([
    z.object({
      place: z.string(),
      newest: time.optional(),
      proved: z.boolean(),
      late: z.boolean().optional(),
      drill: z.object({ passed: z.boolean(), summary: z.string() }).optional().describe("The last one"),
      limits: z.array(z.string()).optional().describe("What the verification does not cover"),
      schedule,
    }),
    z.object({ silent: z.string(), schedule }),
  ]),
  claims: z
    .union([z.array(claimState), z.object({ silent: z.string() })])
    .optional()
    .describe("Absent until they have been checked"),
  support: z.array(
    z.object({
      product: z.enum(["Talos", "Kubernetes"]),
      version: z.string(),
      ends: z.string().optional().describe("The last day of upstream support"),
      daysLeft: z.int().optional(),
    }),
  ),
  runs: z
    .array(
      z.object({
        verb: z.string(),
        started: time,
        state: z.enum(["running", "killed", "done", "failed"]),
        ended: time.optional(),
        error: z.string().optional(),
        expected: z
          .number()
          .optional()
          .describe("Expected duration in seconds, based on the last successful run of the same command"),
        resume: z.string().optional().describe("The command that resumes an interrupted run"),
        warnings: warnings.optional(),
        steps: z.array(step),
      }),
    )
    .describe("castle's runs of the last 24 hours, newest first"),
  events: z
    .array(
      z.object({
        at: time,
        until: time.optional().describe("Absent if the event was instantaneous or is ongoing"),
        ongoing: z.literal(true).optional(),
        unwatched: z
          .literal(true)
          .optional()
          .describe("The event happened at an unknown time in this interval, while no dashboard was open"),
        kind: z
          .enum(["run", "release", "machine", "leader", "vip", "finding"])
          .describe("machine: power and restarts; leader: of etcd; vip: its holder"),
        object: z.string().describe("A command, node or site"),
        text: z.string(),
        state: z.enum(["good", "warning", "bad", "working", "info"]),
      }),
    )
    .describe("Events of the last 24 hours, newest first"),
  charts: z
    .array(
      z.object({
        kind: z
          .enum(["cpu", "memory", "answer", "requests"])
          .describe(
            "Node utilization as a fraction, site response time in seconds, or ingress requests per second",
          ),
        source: z.enum(["castle", "prometheus"]),
        from: time.describe("When the first value was measured, ISO 8601"),
        step: z.number().describe("Seconds from one value to the next"),
        lines: z
          .array(z.object({ object: z.string(), values: z.array(z.number().nullable()) }))
          .describe("One for each node or site, with the oldest value first. Missing values are null"),
      }),
    )
    .describe("Metrics of the last 24 hours"),
  silent: z
    .array(z.object({ source: z.string(), reason: z.string(), since: time, fix: z.string().optional() }))
    .describe("Sources that are currently unavailable; their last known data is shown"),
  file: z.string().optional().describe("Path of the configuration file; absent if it is the default"),
});

export const dashboardDocuments = {
  Dashboard: z
    .object({ castles: z.array(castle) })
    .describe("castle dashboard -o json: the dashboard's data"),
};

export type DashboardDocument = Infer<typeof castle>;
export type DashboardVerdict = DashboardDocument["verdict"];
export type DashboardNode = DashboardDocument["nodes"][number];
export type DashboardSite = DashboardDocument["sites"][number];
export type DashboardApp = DashboardDocument["apps"][number];
export type DashboardSupport = DashboardDocument["support"][number];
export type DashboardRun = DashboardDocument["runs"][number];
export type DashboardEvent = DashboardDocument["events"][number];
export type DashboardChart = DashboardDocument["charts"][number];
export type UnreachableSource = DashboardDocument["silent"][number];
export type DashboardBackups = DashboardDocument["backups"];
export type DashboardClaims = NonNullable<DashboardDocument["claims"]>;
export type DashboardStep = Infer<typeof step>;
export type DashboardEventKind = DashboardEvent["kind"];

/** The result of requesting a site's home page, with the URL for a browser on this machine. */
export type SitePage = NonNullable<DashboardSite["page"]> & { readonly url?: string };
