import { z } from "zod";
import { claimState } from "./volumes.ts";

export const adoptDocuments = {
  CastleAdopted: z
    .object({
      castle: z.string(),
      done: z.boolean().meta({ description: "False with --dry-run" }),
      nodes: z.array(
        z.object({
          name: z.string(),
          address: z.string(),
          vmid: z.int().optional().meta({ description: "Absent for a physical machine" }),
        }),
      ),
      files: z.array(z.object({ path: z.string(), text: z.string() })).meta({
        description: "castle.yaml and its patches, without credentials; empty if they existed before",
      }),
      obstacles: z.array(z.string()).meta({ description: "What prevents the adoption; exit code 3" }),
      notes: z.array(z.string()).meta({ description: "What castle.yaml does not describe" }),
      claims: z
        .array(claimState)
        .optional()
        .meta({ description: "The bound claims; absent if castle.yaml existed before" }),
      suggestions: z
        .array(z.string())
        .meta({ description: "castle's defaults that the adopted nodes do not get" }),
      recovery: z.array(z.string()).optional().meta({ description: "What to keep; listed once" }),
    })
    .meta({ description: "castle adopt" }),
  CastleLeft: z
    .object({
      castle: z.string(),
      done: z.boolean().meta({ description: "False with --dry-run" }),
      folder: z.string(),
      files: z.array(z.string()),
      machines: z.array(z.string()).meta({ description: "The machines that lose castle's tags" }),
      notes: z.array(z.string()).meta({ description: "What castle has installed and leaves running" }),
    })
    .meta({ description: "castle leave" }),
} as const;
