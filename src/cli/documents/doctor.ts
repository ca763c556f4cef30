import { z } from "zod";
import { claimState } from "./volumes.ts";

export const finding = z.object({
  severity: z.enum(["critical", "warning"]),
  object: z.string().meta({ description: "The affected object, for example a node" }),
  message: z.string(),
  fix: z.string().optional().meta({ description: "The next command, or the change to make" }),
  application: z.string().optional().meta({ description: "The affected application, if any" }),
});

/** JSON documents of health and doctor. */
export const doctorDocuments = {
  CastleHealth: z
    .object({
      castle: z.string(),
      healthy: z.boolean().meta({ description: "Nothing found and nothing unknown; otherwise exit code 3" }),
      milliseconds: z.int().min(0).meta({ description: "Milliseconds" }),
      checks: z.array(
        z.object({
          id: z.string().meta({ description: "Stable" }),
          title: z.string().meta({ description: "The condition that is checked" }),
          verdict: z.enum(["healthy", "findings", "unknown"]),
          findings: z.array(finding),
          unknown: z.string().optional().meta({ description: "Why the result is unknown" }),
          skipped: z.string().optional().meta({ description: "Why the check does not apply" }),
          note: z.string().optional().meta({ description: "What the verdict does not cover" }),
        }),
      ),
      claims: z
        .array(claimState)
        .optional()
        .meta({ description: "The bound claims; absent if they are unknown" }),
      warnings: z.array(z.object({ message: z.string(), hint: z.string() })).meta({
        description: "Unsupported versions, and an old verification; does not cause exit code 3",
      }),
    })
    .meta({ description: "castle health" }),
  Diagnoses: z
    .object({
      objects: z.int().meta({ description: "The number of objects and values that were read" }),
      diagnoses: z.array(
        finding.extend({
          disease: z.string().meta({ description: "Stable" }),
          evidence: z.array(z.string()).meta({ description: "What was read, and where" }),
          command: z
            .string()
            .optional()
            .meta({ description: "The command that fixes it, or that leads to the fix" }),
          symptoms: z
            .array(z.string())
            .optional()
            .meta({ description: "Other objects that the problem affects" }),
        }),
      ),
      unknown: z
        .array(z.object({ disease: z.string(), reason: z.string() }))
        .meta({ description: "What could not be checked, and why; also causes exit code 3" }),
      blindSpots: z
        .array(z.string())
        .meta({ description: "What was not checked, or what backups lack; does not cause exit code 3" }),
    })
    .meta({ description: "castle doctor; exit code 3 if something was found" }),
} as const;
