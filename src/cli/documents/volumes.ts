import { z } from "zod";

const claim = z.string().describe("NAMESPACE/NAME");
const change = z.object({ castle: z.string(), claim, dryRun: z.boolean(), bytes: z.int() });

export const claimState = z.object({
  claim,
  protection: z
    .enum(["backed-up", "selected", "excluded", "unprotected", "unknown"])
    .describe("selected: the next backup copies it, but none has it yet"),
  reason: z.string().optional(),
  finding: z
    .object({ message: z.string(), hint: z.string() })
    .optional()
    .describe("It has lost most of its data, or its newest snapshot is missing"),
  backup: z
    .object({ name: z.string(), taken: z.string().describe("ISO 8601, UTC") })
    .optional()
    .describe("The newest backup that contains it"),
  verified: z
    .object({
      backup: z.string(),
      at: z.string().describe("ISO 8601, UTC"),
      level: z.enum(["cluster", "data"]),
    })
    .optional()
    .describe("The newest verified backup that contains it"),
});

export const volumeDocuments = {
  CastleVolumes: z
    .object({
      castle: z.string(),
      volumes: z.array(
        z.object({
          claim,
          node: z.string().optional(),
          state: z
            .enum(["in-use", "unused", "no-claim", "pending", "unfinished", "missing", "unknown"])
            .describe("See docs/storage.md"),
          bytes: z.int().optional().describe("Space used on the disk"),
          requested: z.string().optional().describe("The claim's size; absent without a claim"),
          pods: z.array(z.string()),
          storageClass: z.string().optional().describe("Empty if it has none"),
          ...claimState.omit({ claim: true }).partial().shape,
        }),
      ),
      disks: z.array(z.object({ node: z.string(), sizeBytes: z.int(), freeBytes: z.int() })),
      warnings: z.array(z.object({ message: z.string(), hint: z.string().optional() })),
    })
    .describe("castle volumes"),
  VolumeDeleted: change.extend({ nodes: z.array(z.string()) }).describe("castle volumes delete"),
  VolumeMoved: change
    .extend({ from: z.string(), to: z.string(), pods: z.array(z.string()).describe("Stopped for the move") })
    .describe("castle volumes move"),
};
