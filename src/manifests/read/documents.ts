import { z } from "zod";

export const finding = z.object({
  severity: z.enum(["critical", "warning"]),
  object: z.string().describe("The affected object, for example a node"),
  message: z.string(),
  fix: z.string().optional().describe("The next command, or the change to make"),
  application: z.string().optional().describe("The affected application, if any"),
});
