import { z } from "zod";
import { values } from "../../clients/machines/documents.ts";
import type { Infer } from "../../support/documents.ts";

const versionChange = z
  .object({ running: z.string(), wanted: z.string() })
  .optional()
  .describe("Only if the versions differ. castle upgrade applies it");

export const nodePlan = z.object({
  name: z.string(),
  change: z
    .enum(["configure", "reconfigure", "none", "foreign", "unknown"])
    .describe("foreign: it has other secrets, and castle up refuses it; unknown: it does not respond"),
  differences: z.array(z.string()).describe("Paths in the machine configuration"),
  values: values.optional(),
  labelsAndTaints: values.optional().describe("Changes to its Node object"),
  restarts: z
    .boolean()
    .optional()
    .describe("With reconfigure: the node restarts, for its configuration or for its machine"),
  restartedComponents: z
    .array(z.string())
    .optional()
    .describe("The components of Kubernetes that restart although the node does not"),
  deferred: z.string().optional().describe("Why castle up does not apply the differences"),
  reason: z.string().optional(),
  talos: versionChange,
  kubernetes: versionChange,
});

export type NodePlan = Infer<typeof nodePlan>;
