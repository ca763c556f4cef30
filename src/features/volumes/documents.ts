import { z } from "zod";
import { remarkShape } from "../../cluster/backup/files/consistency.ts";
import { claim, claimState } from "../../cluster/volumes/documents.ts";
import { type Infer, warnings } from "../../support/documents.ts";

const change = z.object({ castle: z.string(), claim, dryRun: z.boolean(), bytes: z.int() });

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
            .describe("See docs/reference/storage.md"),
          bytes: z.int().optional().describe("Space used on the disk"),
          requested: z.string().optional().describe("The claim's size; absent without a claim"),
          pods: z.array(z.string()),
          storageClass: z.string().optional().describe("Empty if it has none"),
          ...claimState.omit({ claim: true, overdue: true }).partial().shape,
        }),
      ),
      hostFolders: z
        .array(
          z.object({
            workload: z.string().describe("NAMESPACE/NAME"),
            node: z
              .string()
              .optional()
              .describe("Absent if the workload has no pod, and is not tied to a node"),
            path: z.string(),
            excluded: z.boolean(),
          }),
        )
        .describe("Writable hostPath folders without a claim, which backups do not contain"),
      disks: z.array(z.object({ node: z.string(), sizeBytes: z.int(), freeBytes: z.int() })),
      warnings,
    })
    .describe("castle volumes"),
  VolumeDeleted: change.extend({ nodes: z.array(z.string()) }).describe("castle volumes delete"),
  VolumeMoved: change
    .extend({ from: z.string(), to: z.string(), pods: z.array(z.string()).describe("Stopped for the move") })
    .describe("castle volumes move"),
  VolumeRestored: z
    .object({
      castle: z.string(),
      claim: z.string(),
      node: z.string(),
      bytes: z.int(),
      backup: z.string().describe("The file's name in the backup storage"),
      taken: z.string().describe("ISO 8601, UTC"),
      dryRun: z.boolean().describe("Nothing was changed"),
      replaced: z.boolean().describe("The claim may have had data"),
      pods: z.array(z.string()).describe("Stopped for the restore"),
      remark: remarkShape,
      warnings,
    })
    .describe("castle volumes restore"),
  VolumeRestoreCanceled: z
    .object({
      castle: z.string(),
      claim: z.string(),
      dryRun: z.boolean().describe("Nothing was changed"),
      canceled: z.boolean().describe("The claim had an unfinished restore"),
      mayBeReplaced: z.boolean().describe("The volume may already have the backup's data"),
    })
    .describe("castle volumes restore --cancel"),
};

/** A claim's data on one node, or a claim without data on the data disks. */
export type VolumeRow = Infer<typeof volumeDocuments.CastleVolumes>["volumes"][number];
