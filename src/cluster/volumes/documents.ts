import { z } from "zod";
import type { Infer } from "../../support/documents.ts";

export const claim = z.string().describe("NAMESPACE/NAME");

export const claimState = z.object({
  claim,
  protection: z
    .enum(["backed-up", "selected", "excluded", "unprotected", "unknown"])
    .describe("selected: the next backup copies it, but none has it yet"),
  reason: z.string().optional(),
  overdue: z.literal(true).optional().describe("It needs a recent backup, and has none"),
  finding: z
    .object({ message: z.string(), hint: z.string() })
    .optional()
    .describe("It has lost most of its data, or its newest snapshot is missing"),
  pointInTime: z
    .boolean()
    .optional()
    .describe("Its newest backup is the state of one moment; absent if unknown"),
  remark: z.string().optional().describe("Set unless that backup is known to be a point-in-time copy"),
  inconsistentDatabase: z
    .object({ message: z.string(), hint: z.string() })
    .optional()
    .describe("It has a database, and its newest backup is not a point-in-time copy"),
  backup: z
    .object({ name: z.string(), taken: z.string().describe("ISO 8601, UTC") })
    .optional()
    .describe("The newest backup that contains it"),
  verified: z
    .object({
      backup: z.string(),
      at: z.string().describe("ISO 8601, UTC"),
      level: z.enum(["cluster", "data"]),
    })
    .optional()
    .describe("The newest verified backup that contains it"),
});

/** Whether backups protect a claim's data. Times are ISO 8601. */
export type ClaimState = Infer<typeof claimState>;
