import { z } from "zod";

const done = z.boolean().describe("False with --dry-run, or if there was nothing to do");

export const rotateDocuments = {
  CredentialRotated: z
    .object({
      castle: z.string(),
      credential: z.string(),
      done,
      resumes: z.boolean().describe("An earlier rotation was interrupted"),
      steps: z.array(z.string()),
      notes: z.array(z.string()).describe("What is left to do, and what was not revoked"),
    })
    .describe("castle rotate"),
};
