import { z } from "zod";
import { claimShape } from "../../cluster/backup/files/claims.ts";
import { volumesShape } from "../../cluster/backup/files/contents.ts";
import { originShape } from "../../cluster/backup/files/origin.ts";

/** JSON documents for backups. */

const name = z.string().meta({ description: "The file's name in the backup storage" });
const place = z.string().meta({ description: "A folder's path, or s3://BUCKET/PREFIX" });
const taken = z.string().meta({ description: "ISO 8601, UTC" });
const keys = z.array(z.string());

export const verificationLevel = z.enum(["cluster", "data"]).meta({
  description:
    "cluster: restored into a temporary cluster; data: read and checked, but no object was restored",
});

const losses = z
  .array(z.object({ claim: z.string(), message: z.string(), hint: z.string() }))
  .meta({ description: "The claims that had lost most of their data at the newest backup" });

const snapshots = z.array(
  z.object({
    claim: z.string(),
    backup: z.string().meta({ description: "The backup that took it; its file may be deleted" }),
    taken,
    snapshot: z.string(),
    files: z.int(),
    bytes: z.int(),
    missing: z.boolean().meta({ description: "The repository lacks it" }),
  }),
);
const kept = snapshots.meta({ description: "Snapshots that are kept when their backups expire" });

const loss = z.discriminatedUnion("kind", [
  z.object({
    kind: z.literal("counted"),
    made: keys.meta({ description: "Objects that were created since the backup: they are deleted" }),
    changed: keys.meta({ description: "Objects that were changed since the backup: they are restored" }),
    deleted: keys.meta({ description: "Objects that were deleted since the backup: they are restored" }),
  }),
  z.object({ kind: z.literal("unknown"), reason: z.string() }),
]);

export const backupDocuments = {
  CastleBackup: z
    .object({
      castle: z.string(),
      place,
      name,
      dryRun: z.boolean().meta({ description: "Nothing was changed" }),
      taken: taken.optional(),
      bytes: z.int().optional(),
      objects: z.int().optional().meta({ description: "Kubernetes objects in it" }),
      volumes: volumesShape.optional(),
      claims: z
        .array(claimShape)
        .optional()
        .meta({ description: "All claims except volumes.missing; absent if unknown" }),
      removed: keys.meta({ description: "Older backups that the retention rules deleted" }),
      losses: losses.optional(),
      proof: z
        .object({
          proved: z.boolean(),
          level: verificationLevel,
          reason: z.string().optional().meta({ description: "Why the level is only data" }),
          same: z.int().meta({ description: "Objects that were restored byte for byte" }),
          missing: keys,
          changed: keys,
          added: keys,
          kinds: z.int().meta({ description: "Kinds that the restored API lists" }),
          refused: keys.meta({ description: "Kinds that the API does not list" }),
          unseen: keys.meta({ description: "Keys in its etcd that the API does not return" }),
          excluded: keys.meta({
            description: "Claims whose data is not in the backup, on purpose or not",
          }),
          versions: z
            .object({ talos: z.string(), kubernetes: z.string() })
            .optional()
            .meta({ description: "The lab's nearest versions, if it lacks those of the backup" }),
          volumes: z
            .object({
              same: keys.meta({ description: "Claims whose files match their hashes" }),
              failed: z.array(z.object({ claim: z.string(), reason: z.string() })),
            })
            .optional(),
        })
        .optional(),
    })
    .meta({
      description: "castle backup and backup verify; exit code 3 if a volume is missing or an object differs",
    }),
  CastleBackups: z
    .object({
      castle: z.string(),
      place,
      backups: z
        .array(
          z.object({
            name,
            taken,
            bytes: z.int(),
            volumes: volumesShape.optional(),
            origin: originShape.optional(),
            proved: z
              .string()
              .optional()
              .meta({ description: "When it was verified; absent if it never was" }),
            level: verificationLevel.optional(),
            pinned: z.boolean().optional(),
            missingSnapshots: keys
              .optional()
              .meta({ description: "Claims whose snapshots the repository lacks" }),
          }),
        )
        .meta({ description: "Newest first" }),
      kept,
      losses,
    })
    .meta({ description: "castle backup list" }),
  BackupsPruned: z
    .object({
      castle: z.string(),
      place,
      dryRun: z.boolean().meta({ description: "Nothing was changed" }),
      removed: keys.meta({ description: "Backups that expired, or whose files were already gone" }),
      released: snapshots.meta({ description: "Snapshots that --release gave up" }),
      kept,
      snapshots: z.int().optional().meta({ description: "Number of deleted snapshots; absent in a dry run" }),
    })
    .meta({ description: "castle backup prune" }),
  BackupPinned: z
    .object({ castle: z.string(), place, name, pinned: z.boolean() })
    .meta({ description: "castle backup pin and backup unpin" }),
  CastleRestored: z
    .object({
      castle: z.string(),
      place,
      name,
      taken,
      dryRun: z.boolean().meta({ description: "Nothing was changed" }),
      loss,
      files: z
        .array(z.string())
        .optional()
        .meta({ description: "Missing configuration files that are restored from the backup" }),
      volumes: z
        .array(
          z.object({
            claim: z.string(),
            bytes: z.int(),
            node: z.string().optional(),
            action: z
              .enum(["restored", "kept", "replaced"])
              .optional()
              .meta({ description: "kept, replaced: a disk still had data for the claim" }),
          }),
        )
        .optional()
        .meta({ description: "The backup's volumes; a dry run has neither node nor action" }),
      emptyClaims: z
        .array(z.string())
        .meta({ description: "Claims whose data neither the backup nor the nodes have" }),
      healthy: z.boolean().optional().meta({ description: "The result of castle health after the restore" }),
      workloads: z
        .array(z.object({ object: z.string(), message: z.string(), command: z.string() }))
        .optional()
        .meta({
          description: "The workloads that did not start, each with the cause and the command to run",
        }),
      warnings: z.array(z.object({ message: z.string(), hint: z.string().optional() })),
      milliseconds: z.int().min(0).optional(),
    })
    .meta({
      description: "castle restore; exit code 3 if the restored cluster is not healthy, or has empty claims",
    }),
  VolumeRestored: z
    .object({
      castle: z.string(),
      claim: z.string(),
      node: z.string(),
      bytes: z.int(),
      backup: name,
      taken,
      dryRun: z.boolean().meta({ description: "Nothing was changed" }),
      replaced: z.boolean().meta({ description: "The claim may have had data" }),
      pods: keys.meta({ description: "Stopped for the restore" }),
      warnings: z.array(z.object({ message: z.string(), hint: z.string().optional() })),
    })
    .meta({ description: "castle volumes restore" }),
  VolumeRestoreCanceled: z
    .object({
      castle: z.string(),
      claim: z.string(),
      dryRun: z.boolean().meta({ description: "Nothing was changed" }),
      canceled: z.boolean().meta({ description: "The claim had an unfinished restore" }),
      mayBeReplaced: z.boolean().meta({ description: "The volume may already have the backup's data" }),
    })
    .meta({ description: "castle volumes restore --cancel" }),
};
