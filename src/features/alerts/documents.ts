import { z } from "zod";
import type { Infer } from "../../support/documents.ts";

const strings = z.record(z.string(), z.string());
const rule = z.object({
  alert: z.string(),
  expr: z.string(),
  for: z.string(),
  labels: strings,
  annotations: strings,
});

export const alertDocuments = {
  AlertTest: z
    .object({
      castle: z.string(),
      dryRun: z.boolean(),
      passed: z.boolean().describe("No result is failed or unknown; otherwise the exit code is 3"),
      results: z.array(
        z.object({
          name: z.string().describe("A receiver, heartbeat, ping, or a part of the monitoring"),
          state: z
            .enum(["accepted", "ready", "failed", "unknown", "planned"])
            .describe(
              "accepted: it took a message; ready: it passed a check that sends nothing; planned: in a dry run",
            ),
          message: z.string(),
          hint: z.string().optional(),
        }),
      ),
    })
    .describe("castle alerts test"),
  AlertRules: z
    .object({ castle: z.string(), groups: z.array(z.object({ name: z.string(), rules: z.array(rule) })) })
    .describe("castle alerts rules"),
};

/** The outcome for one receiver, the heartbeat, the ping, or Prometheus. It contains no credential. */
export type TestResult = Infer<typeof alertDocuments.AlertTest>["results"][number];
