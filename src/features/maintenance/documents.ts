import { z } from "zod";
import { quorumStatus } from "../../cluster/infrastructure/documents.ts";
import { hostsInMaintenance } from "../../cluster/examination/status/documents.ts";
import { type Infer, warnings } from "../../support/documents.ts";

const done = z.boolean().describe("False with --dry-run, or if there was nothing to do");
const nodes = z.array(z.string());

export const maintenanceDocuments = {
  MaintenanceStarted: z
    .object({
      castle: z.string(),
      host: z.string(),
      done,
      nodes,
      quorum: quorumStatus.describe("etcd without these nodes"),
      outages: z
        .array(
          z.object({
            workload: z.string().describe("For example StatefulSet db/postgres"),
            reason: z.string(),
          }),
        )
        .describe("The workloads with pods that cannot run on another host"),
    })
    .describe("castle maintenance start"),
  MaintenanceEnded: z
    .object({ castle: z.string(), host: z.string(), done, nodes, warnings })
    .describe("castle maintenance end"),
  NodesRebooted: z
    .object({
      castle: z.string(),
      done,
      nodes: nodes.describe("In the order of their restarts"),
      notes: z.array(z.string()),
    })
    .describe("castle reboot"),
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
            .describe("unconfirmed: it does not respond, and no hypervisor reports its power"),
          reason: z.string().optional(),
        }),
      ),
      credentials: z
        .array(
          z.object({
            name: z.enum(["secret-store", "proxmox-token", "talosconfig", "kubeconfig"]),
            status: z
              .enum(["ok", "refused", "unavailable", "unknown"])
              .describe("unavailable: missing or unreadable; unknown: it could not be tested"),
            reason: z.string().optional(),
            consequence: z.string().optional().describe("What castle stop does without it"),
            hint: z.string().optional(),
          }),
        )
        .optional()
        .describe("Only with --dry-run. The exit code is 3 unless all are ok"),
    })
    .describe("castle stop"),
  CastleStarted: z
    .object({ castle: z.string(), done, nodes, maintenance: hostsInMaintenance, warnings })
    .describe("castle start"),
};

/** A workload with pods that cannot run while a host is in maintenance. */
export type Outage = Infer<typeof maintenanceDocuments.MaintenanceStarted>["outages"][number];

export type CredentialCheck = NonNullable<
  Infer<typeof maintenanceDocuments.CastleStopped>["credentials"]
>[number];
