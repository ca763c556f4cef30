import { z } from "zod";
import { platformStatus } from "../../platform/documents.ts";
import { finding } from "../../../manifests/read/documents.ts";
import { type Infer, pool, role } from "../../../support/documents.ts";

export const hostsInMaintenance = z
  .array(z.object({ host: z.string(), nodes: z.array(z.string()) }))
  .describe("The hosts that are in maintenance");

const unknown = z
  .array(z.string())
  .optional()
  .describe(
    "Control planes that did not respond and are not known to be off, so the other fields may be incomplete",
  );

const nodeStatus = z.object({
  name: z.string(),
  role,
  pool,
  address: z.string(),
  host: z
    .string()
    .describe("Where its machine is now; that of castle.yaml if the hypervisor does not report it"),
  machine: z.enum(["running", "stopped", "missing", "unknown"]),
  talos: z.string().describe("The Talos stage, or why it is unknown"),
  talosVersion: z.string().optional(),
  etcd: z.enum(["leader", "voter", "learner"]).optional(),
  vip: z.boolean().describe("The node holds the VIP"),
  kubernetes: z.enum(["ready", "not-ready", "missing", "unknown"]),
  kubeletVersion: z.string().optional(),
});

export const castleStatus = z
  .object({
    castle: z.string(),
    healthy: z.boolean().describe("Everything is healthy and matches castle.yaml"),
    maintenance: hostsInMaintenance.optional(),
    nodes: z.array(nodeStatus),
    etcd: z.object({ voters: z.array(z.string()), leader: z.string().optional(), unknown }),
    vip: z.object({
      address: z.string(),
      holder: z.string().optional(),
      unknown,
      off: z.literal(true).optional().describe("There is no VIP; the address is the control plane's"),
    }),
    kubernetes: z.string().optional().describe("The API server's version; absent if it did not respond"),
    podNetwork: z
      .object({ ready: z.int(), wanted: z.int() })
      .optional()
      .describe("The agents of a CNI other than flannel. Nodes stay Ready without them"),
    platform: platformStatus.optional().describe("With gitops, if the API responds"),
    data: z
      .object({ findings: z.array(finding), unknown: z.string().optional() })
      .optional()
      .describe(
        "Data that backups do not protect, or why that is unknown. Absent if there is no such problem",
      ),
    warnings: z
      .array(z.object({ message: z.string(), hint: z.string() }))
      .optional()
      .describe("Why the hypervisor or the nodes could not be asked"),
  })
  .describe("castle status");

export type CastleStatus = Infer<typeof castleStatus>;
export type NodeStatus = Infer<typeof nodeStatus>;
