import { z } from "zod";
import { appShape } from "../../cluster/platform/apps/app.ts";
import { siteStatus } from "../../cluster/platform/documents.ts";
import { claimState } from "../../cluster/volumes/documents.ts";
import { finding } from "../../manifests/read/documents.ts";
import { pool, role, warnings } from "../../support/documents.ts";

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

const castle = z.object({
  castle: z.string(),
  verdict: z.object({
    state: z.enum(["healthy", "warning", "critical", "unknown", "working"]),
    text: z.string().describe("One sentence with the cause"),
    since: time.optional(),
    consequence: z.string().optional(),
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
      offSince: time.optional(),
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
      talos: z.string().optional(),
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
      limits: z.array(z.string()).optional().describe("What the verification does not cover"),
      schedule,
    }),
    z.object({ silent: z.string(), schedule }),
  ]),
  claims: z.union([z.array(claimState), z.object({ silent: z.string() })]).optional(),
  support: z.array(
    z.object({
      product: z.enum(["Talos", "Kubernetes"]),
      version: z.string(),
      ends: z.string().optional().describe("The last day of upstream support"),
      daysLeft: z.int().optional(),
    }),
  ),
  runs: z.array(
    z.object({
      verb: z.string(),
      started: time,
      state: z.enum(["running", "killed", "done", "failed"]),
      ended: time.optional(),
      error: z.string().optional(),
      expected: z
        .number()
        .optional()
        .describe("Expected duration in seconds, based on the last run of the same command"),
      resume: z.string().optional().describe("The command that resumes an interrupted run"),
      warnings: warnings.optional(),
      steps: z.array(step),
    }),
  ),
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
        kind: z.enum(["run", "release", "machine", "leader", "vip", "finding"]),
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
        from: time,
        step: z.number().describe("Seconds from one value to the next"),
        lines: z.array(z.object({ object: z.string(), values: z.array(z.number().nullable()) })),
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
