import { z } from "zod";
import { machineChange } from "../../clients/machines/documents.ts";
import { platformInstalled } from "../../cluster/platform/documents.ts";
import { platformPlan } from "../../cluster/platform/gitops/documents.ts";
import { milliseconds, path, valueFields, warningsWithIds } from "../../support/documents.ts";
import { nodePlan } from "../../cluster/up/documents.ts";

export const upDocuments = {
  CastlePlan: z
    .object({
      castle: z.string(),
      differs: z.boolean().describe("castle up would change something; exit code 3"),
      ground: z.enum(["lab", "rack"]),
      labMissing: z.boolean().describe("The lab is not running: castle up would start it first"),
      machines: z.object({
        creates: z.array(machineChange),
        updates: z.array(machineChange),
        replaces: z.array(machineChange),
        destroys: z.array(machineChange),
        adopts: z.array(machineChange),
        foreignDevices: z
          .array(z.object({ node: z.string(), key: z.string(), value: z.string() }))
          .describe("Devices that castle did not add and leaves alone, as Proxmox options"),
        refusal: z.string().optional().describe("Why castle up will not do this"),
      }),
      faults: z
        .array(z.object({ message: z.string(), hint: z.string() }))
        .describe("Hypervisor problems that would stop castle up, with the commands that fix them"),
      nodes: z.array(nodePlan),
      podNetwork: z
        .array(z.string())
        .optional()
        .describe("The Cilium or network.bootstrap changes that castle up would apply"),
      bootstrap: z
        .array(z.string())
        .optional()
        .describe("The charts and objects of bootstrap that castle up would apply"),
      backupSchedule: z.enum(["install", "update", "resume", "remove"]).optional(),
      migrations: z
        .array(z.string())
        .optional()
        .describe(
          "What castle up would change because an earlier release has left it. It does not set differs",
        ),
      platform: platformPlan.optional().describe("With gitops: the repository"),
      warnings: warningsWithIds,
      notes: z
        .array(z.string())
        .describe("The cost of the components that castle adds, and how to disable them"),
      standIns: z.array(z.string()).describe("What the lab only simulates"),
    })
    .describe("castle plan"),
  Rendered: z
    .object({ castle: z.string(), folder: path, files: z.array(z.string()), ...valueFields })
    .describe("castle render"),
  CastleRaised: z
    .object({
      castle: z.string(),
      vip: z.string().describe("The address of the API: the VIP or, without one, the control plane's"),
      nodes: z.array(z.string()),
      recovery: z.array(z.string()).optional().describe("What to keep; listed once"),
      milliseconds: z.object({
        machines: milliseconds,
        configured: milliseconds,
        api: milliseconds,
        ready: milliseconds,
        total: milliseconds.describe("Until all etcd members vote and the command has finished"),
        pages: milliseconds.optional().describe("Until every site was served over HTTPS"),
      }),
      platform: platformInstalled.optional().describe("With gitops"),
      warnings: warningsWithIds,
    })
    .describe("castle up and rebuild"),
};
