import { z } from "zod";
import { claimState } from "../../cluster/volumes/documents.ts";

export const adoptDocuments = {
  CastleAdopted: z
    .object({
      castle: z.string(),
      done: z.boolean().describe("False with --dry-run"),
      nodes: z.array(
        z.object({
          name: z.string(),
          address: z.string(),
          vmid: z.int().optional().describe("Absent for a physical machine"),
        }),
      ),
      files: z
        .array(z.object({ path: z.string(), text: z.string() }))
        .describe("castle.yaml and its patches, without credentials; empty if they existed before"),
      obstacles: z.array(z.string()).describe("What prevents the adoption; exit code 3"),
      notes: z.array(z.string()).describe("What castle.yaml does not describe"),
      claims: z
        .array(claimState)
        .optional()
        .describe("The bound claims; absent if castle.yaml existed before"),
      suggestions: z.array(z.string()).describe("castle's defaults that the adopted nodes do not get"),
      recovery: z.array(z.string()).optional().describe("What to keep; listed once"),
    })
    .describe("castle adopt"),
  CastleLeft: z
    .object({
      castle: z.string(),
      done: z.boolean().describe("False with --dry-run"),
      folder: z.string(),
      files: z.array(z.string()),
      machines: z.array(z.string()).describe("The machines that lose castle's tags"),
      notes: z.array(z.string()).describe("What castle has installed and leaves running"),
    })
    .describe("castle leave"),
};
