import { z } from "zod";
import { ReportStep } from "../../formats/home/failure-record.ts";

export const selftestDocuments = {
  SelfTest: z
    .object({
      castle: z.string().describe("The name of the test cluster"),
      steps: z.array(ReportStep),
      error: z
        .object({ code: z.string(), message: z.string(), hint: z.string().optional() })
        .optional()
        .describe("The first failure"),
      report: z.string().optional().describe("The file of --report"),
      dryRun: z.literal(true).optional(),
    })
    .describe("castle selftest: the result of each step"),
};
