import { z } from "zod";
import { extraDisks } from "./moves.ts";

const storedDisks = z.array(
  z.object({
    node: z.string(),
    host: z.string(),
    volume: z.string(),
    size: z.number().meta({ description: "GiB" }),
  }),
);

export const downDocuments = {
  CastleGone: z
    .object({
      castle: z.string(),
      machines: z.array(z.string()),
      keptMachines: z
        .array(z.string())
        .optional()
        .meta({ description: "The physical machines, which keep running" }),
      extraDisks,
      keptDisks: storedDisks,
      deletedDisks: storedDisks,
      dryRun: z.literal(true).optional(),
    })
    .meta({ description: "castle down: the machines that were deleted" }),
};
