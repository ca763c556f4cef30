import { z } from "zod";
import { remarkShape } from "../../cluster/backup/files/consistency.ts";
import { name, place, taken } from "../backup/documents.ts";
import { type Infer, warnings } from "../../support/documents.ts";

const keys = z.array(z.string());

const loss = z.discriminatedUnion("kind", [
  z.object({
    kind: z.literal("counted"),
    made: keys.describe("Objects that were created since the backup: they are deleted"),
    changed: keys.describe("Objects that were changed since the backup: they are restored"),
    deleted: keys.describe("Objects that were deleted since the backup: they are restored"),
  }),
  z.object({ kind: z.literal("unknown"), reason: z.string() }),
]);

export const restoreDocuments = {
  CastleRestored: z
    .object({
      castle: z.string(),
      place,
      name,
      taken,
      dryRun: z.boolean().describe("Nothing was changed"),
      loss,
      files: z
        .array(z.string())
        .optional()
        .describe("Missing configuration files that are restored from the backup"),
      volumes: z
        .array(
          z.object({
            claim: z.string(),
            bytes: z.int(),
            taken: z
              .string()
              .optional()
              .describe("Set if the backup lacks the claim: the time of the earlier backup that has it"),
            node: z.string().optional(),
            action: z
              .enum(["restored", "kept", "replaced"])
              .optional()
              .describe("kept, replaced: a disk still had data for the claim"),
            remark: remarkShape,
          }),
        )
        .optional()
        .describe("The backup's volumes; a dry run has neither node nor action"),
      emptyClaims: z.array(z.string()).describe("Claims whose data neither the backup nor the nodes have"),
      healthy: z.boolean().optional().describe("The result of castle health after the restore"),
      workloads: z
        .array(
          z.object({
            object: z.string().describe("KIND NAMESPACE/NAME"),
            message: z.string(),
            command: z.string(),
          }),
        )
        .optional()
        .describe("The workloads that did not start, each with the cause and the command to run"),
      warnings,
      milliseconds: z.int().min(0).optional(),
    })
    .describe("castle restore; exit code 3 if the restored cluster is not healthy, or has empty claims"),
};

/** A workload that a restore did not bring back. */
export type MissingWorkload = NonNullable<Infer<typeof restoreDocuments.CastleRestored>["workloads"]>[number];

/** What a restore loses, object by object if the cluster's etcd can still be read. */
export type DataLoss = Infer<typeof loss>;
