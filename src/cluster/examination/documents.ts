import { z } from "zod";
import { finding } from "../../manifests/read/documents.ts";
import type { Infer } from "../../support/documents.ts";

export const checkResult = z.object({
  id: z.string().describe("Stable"),
  title: z.string().describe("The condition that is checked"),
  verdict: z.enum(["healthy", "findings", "unknown"]),
  findings: z.array(finding),
  unknown: z.string().optional().describe("Why the result is unknown"),
  skipped: z.string().optional().describe("Why the check does not apply. Its verdict is then healthy"),
  note: z.string().optional().describe("What the verdict does not cover"),
});

export const undiagnosed = z.object({ disease: z.string(), reason: z.string() });

export type CheckResult = Infer<typeof checkResult>;

/** A rule that could not be checked, and why. */
export type Undiagnosed = Infer<typeof undiagnosed>;
