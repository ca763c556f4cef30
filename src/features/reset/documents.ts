import { z } from "zod";
import { extraDisks } from "../../clients/machines/documents.ts";
import type { Infer } from "../../support/documents.ts";

const storedDisks = z.array(
  z.object({
    node: z.string(),
    host: z.string(),
    volume: z.string(),
    size: z.number().describe("GiB"),
  }),
);

export const resetDocuments = {
  CastleReset: z
    .object({
      castle: z.string(),
      nodes: z.array(z.object({ name: z.string(), outcome: z.enum(["wiped", "was empty", "no machine"]) })),
    })
    .describe("castle reset: every node is empty"),
  CastleGone: z
    .object({
      castle: z.string(),
      machines: z.array(z.string()),
      keptMachines: z.array(z.string()).optional().describe("The physical machines, which keep running"),
      extraDisks,
      keptDisks: storedDisks,
      deletedDisks: storedDisks,
      dryRun: z.literal(true).optional(),
    })
    .describe("castle down: the machines that were deleted"),
};

export type DownDisk = Infer<typeof storedDisks>[number];
