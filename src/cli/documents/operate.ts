import { z } from "zod";

const done = z.boolean().meta({ description: "False with --dry-run, or if there was nothing to do" });

const nodes = z.array(z.string());
const warnings = z.array(z.object({ message: z.string(), hint: z.string().optional() }));

export const hostsInMaintenance = z
  .array(z.object({ host: z.string(), nodes }))
  .meta({ description: "The hosts that are in maintenance" });

export const operateDocuments = {
  MaintenanceStarted: z
    .object({
      castle: z.string(),
      host: z.string(),
      done,
      nodes,
      quorum: z
        .object({ voters: z.int(), healthy: z.int(), quorum: z.int(), tolerance: z.int() })
        .meta({ description: "etcd without these nodes" }),
      outages: z
        .array(z.object({ workload: z.string(), reason: z.string() }))
        .meta({ description: "The workloads with pods that cannot run on another host" }),
    })
    .meta({ description: "castle maintenance start" }),
  MaintenanceEnded: z
    .object({ castle: z.string(), host: z.string(), done, nodes, warnings })
    .meta({ description: "castle maintenance end" }),
  NodesRebooted: z
    .object({
      castle: z.string(),
      done,
      nodes: nodes.meta({ description: "In the order of their restarts" }),
      notes: z.array(z.string()),
    })
    .meta({ description: "castle reboot" }),
  CastleStopped: z
    .object({
      castle: z.string(),
      done,
      nodes: z.array(
        z.object({
          name: z.string(),
          outcome: z
            .enum(["shut down", "was off", "forced off", "unconfirmed", "failed"])
            .optional()
            .meta({ description: "unconfirmed: it does not respond, and no hypervisor reports its power" }),
          reason: z.string().optional(),
        }),
      ),
      credentials: z
        .array(
          z.object({
            name: z.enum(["secret-store", "proxmox-token", "talosconfig", "kubeconfig"]),
            status: z
              .enum(["ok", "refused", "unavailable", "unknown"])
              .meta({ description: "unavailable: missing or unreadable; unknown: it could not be tested" }),
            reason: z.string().optional(),
            consequence: z.string().optional().meta({ description: "What castle stop does without it" }),
            hint: z.string().optional(),
          }),
        )
        .optional()
        .meta({ description: "Only with --dry-run. The exit code is 3 unless all are ok" }),
    })
    .meta({ description: "castle stop" }),
  CastleStarted: z
    .object({ castle: z.string(), done, nodes, maintenance: hostsInMaintenance, warnings })
    .meta({ description: "castle start" }),
  CredentialIssued: z
    .object({
      castle: z.string(),
      credential: z.enum(["kubeconfig", "talosconfig"]),
      role: z.string(),
      user: z.string(),
      expires: z.iso.datetime(),
      lan: z.boolean(),
      dryRun: z.boolean(),
      file: z.string().optional().meta({ description: "Mode 0600; absent in a dry run" }),
      warnings,
    })
    .meta({
      description: "castle kubeconfig --role and castle talosconfig --role: the file, not its content",
    }),
  CredentialRotated: z
    .object({
      castle: z.string(),
      credential: z.string(),
      done,
      resumes: z.boolean().meta({ description: "An earlier rotation was interrupted" }),
      steps: z.array(z.string()),
      notes: z.array(z.string()).meta({ description: "What is left to do, and what was not revoked" }),
    })
    .meta({ description: "castle rotate" }),
} as const;
