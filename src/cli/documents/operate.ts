import { z } from "zod";

const done = z.boolean().meta({ description: "False with --dry-run, or if there was nothing to do" });

export const operateDocuments = {
  CredentialRotated: z
    .object({
      castle: z.string(),
      credential: z.string(),
      done,
      resumes: z.boolean().meta({ description: "An earlier rotation was interrupted" }),
      steps: z.array(z.string()),
      notes: z.array(z.string()).meta({ description: "What is left to do, and what was not revoked" }),
    })
    .meta({ description: "castle rotate" }),
} as const;
