import { z } from "zod";

/* .castle/NAME/failure.json: the last failed command, for a bug report. */

export const ReportStep = z.object({
  name: z.string(),
  result: z.enum(["passed", "failed", "skipped"]),
  seconds: z.number(),
  note: z.string().optional(),
});
export type ReportStep = Readonly<z.infer<typeof ReportStep>>;

export const FailureRecord = z.object({
  summary: z.string(),
  requests: z.array(z.string()),
  steps: z.array(ReportStep),
});
export type FailureRecord = z.infer<typeof FailureRecord>;
