import { z } from "zod";

export const finding = z.object({
  severity: z
    .enum(["critical", "warning"])
    .describe("critical: all or part of the cluster is down; warning: it may fail soon or has no redundancy"),
  object: z.string().describe("The affected object, for example a node"),
  message: z.string(),
  fix: z.string().optional().describe("The next command, or the change to make"),
  application: z.string().optional().describe("The affected application, if any"),
});

export const ruleFinding = finding.extend({
  disease: z.string().describe("The rule's ID, which is stable"),
  evidence: z.array(z.string()).describe("What was read, and where"),
  command: z.string().optional().describe("The command that fixes it, or that leads to the fix"),
  symptoms: z.array(z.string()).optional().describe("Other objects that the problem affects"),
});
