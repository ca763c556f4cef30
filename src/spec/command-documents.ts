import { z } from "zod";
import { path, pool, role, valueFields, warningsWithIds } from "../support/documents.ts";

export const specDocuments = {
  SpecWritten: z.object({ file: path }).describe("castle init, and castle restore --config-only"),
  Validation: z
    .object({
      castle: z.string().optional().describe("Absent if the file has only gitops and sites"),
      nodes: z.array(
        z.object({
          name: z.string(),
          role,
          pool,
          address: z.string(),
          host: z.string(),
          vmid: z.int(),
          macs: z.array(z.string()).describe("One for each network card"),
        }),
      ),
      sites: z
        .array(z.object({ name: z.string(), host: z.string(), image: z.string() }))
        .optional()
        .describe("For a file with only gitops and sites"),
      faults: z.array(z.unknown()).describe("Always empty: an invalid configuration results in kind Error"),
      warnings: warningsWithIds,
      ...valueFields,
    })
    .describe("castle validate"),
};
