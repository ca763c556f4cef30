import { z } from "zod";
import { claimState } from "../../cluster/volumes/documents.ts";
import { ruleFinding } from "../../manifests/read/documents.ts";
import { milliseconds } from "../../support/documents.ts";
import { checkResult, undiagnosed } from "../../cluster/examination/documents.ts";

export const doctorDocuments = {
  CastleHealth: z
    .object({
      castle: z.string(),
      healthy: z.boolean().describe("Nothing found and nothing unknown; otherwise exit code 3"),
      milliseconds,
      checks: z.array(checkResult),
      claims: z.array(claimState).optional().describe("The bound claims; absent if they are unknown"),
      warnings: z
        .array(z.object({ message: z.string(), hint: z.string() }))
        .describe("Unsupported versions, and an old verification; does not cause exit code 3"),
    })
    .describe("castle health"),
  Diagnoses: z
    .object({
      objects: z.int().describe("The number of objects and values that were read"),
      diagnoses: z.array(ruleFinding),
      unknown: z.array(undiagnosed).describe("What could not be checked, and why; also causes exit code 3"),
      blindSpots: z
        .array(z.string())
        .describe("What was not checked, or what backups lack; does not cause exit code 3"),
    })
    .describe("castle doctor; exit code 3 if something was found"),
  ReportWritten: z
    .object({ file: z.string(), hasFailure: z.boolean().describe("A failed command was recorded") })
    .describe("castle doctor --report"),
};
