import { z } from "zod";
import { claimShape } from "../../cluster/backup/files/claims.ts";
import { remarkShape } from "../../cluster/backup/files/consistency.ts";
import { KEEP_REASONS } from "../../formats/backup/kept-copy.ts";
import { volumesShape } from "../../formats/backup/contents.ts";
import { originShape } from "../../formats/backup/origin.ts";
import type { Infer } from "../../support/documents.ts";

const database = z.object({
  claim: z.string(),
  file: z.string().describe("The path in the volume"),
  reason: z.string(),
});
const databases = z
  .object({
    checked: z.int().describe("Databases that are known to be intact or damaged"),
    damaged: z.array(database),
    unchecked: z.array(
      database.extend({ partly: z.boolean().describe("Its pages were checked, and are intact") }),
    ),
  })
  .describe("SQLite's integrity check, if the files were restored");

export const name = z.string().describe("The file's name in the backup storage");
export const place = z.string().describe("A folder's path, or s3://BUCKET/PREFIX");
export const taken = z.string().describe("ISO 8601, UTC");
const keys = z.array(z.string());

export const verificationLevel = z
  .enum(["apps", "cluster", "data"])
  .describe(
    "apps: it passed a drill; cluster: restored into a temporary cluster; data: only read and checked",
  );

const application = z.object({
  name: z.string().describe("KIND NAMESPACE/NAME"),
  outcome: z.enum(["started", "empty", "failed", "untested"]).describe("empty: it lacked some or all data"),
  fails: z.boolean().describe("It fails the drill"),
  reason: z.string().optional(),
});
export type DrilledApplication = Infer<typeof application>;

const losses = z
  .array(z.object({ claim: z.string(), message: z.string(), hint: z.string() }))
  .describe("The claims that had lost their data at the newest backup");

const snapshots = z.array(
  z.object({
    claim: z.string(),
    backup: z.string().describe("The backup that took it; its file may be deleted"),
    taken,
    snapshot: z.string(),
    files: z.int(),
    bytes: z.int(),
    missing: z.boolean().describe("The repository lacks it"),
    reason: z.enum(KEEP_REASONS).optional().describe("Why it is kept; tier: by month, week, or day"),
    remark: remarkShape,
  }),
);
const kept = snapshots.describe("Snapshots that are kept when their backups expire");

const path = z.string().describe("From the top of the claim, which is .");
const file = z.object({
  path,
  type: z.enum(["file", "folder", "link", "special"]),
  bytes: z.int(),
  modified: z.string().describe("ISO 8601"),
});
export type BackupFile = Infer<typeof file>;

const claimPath = z.object({
  place,
  name,
  taken,
  claim: z.string().describe("NAMESPACE/CLAIM; for a database, that of its primary"),
  method: z.enum(["files", "base-backup"]).describe("base-backup: the only file is a PostgreSQL base backup"),
  path,
});

export const backupDocuments = {
  CastleBackup: z
    .object({
      castle: z.string(),
      place,
      name,
      dryRun: z.boolean().describe("Nothing was changed"),
      taken: taken.optional(),
      bytes: z.int().optional(),
      objects: z.int().optional().describe("Kubernetes objects in it"),
      volumes: volumesShape.optional(),
      claims: z.array(claimShape).optional().describe("All claims except volumes.missing; absent if unknown"),
      removed: keys.describe("Older backups that the retention rules deleted"),
      losses: losses.optional(),
      proof: z
        .object({
          proved: z.boolean(),
          level: verificationLevel,
          reason: z.string().optional().describe("Why the level is only data"),
          applications: z.array(application).optional().describe("With --apps, if all other checks passed"),
          same: z.int().describe("Objects that were restored byte for byte"),
          missing: keys,
          changed: keys,
          added: keys,
          kinds: z.int().describe("Kinds that the restored API lists"),
          refused: keys.describe("Kinds that the API does not list"),
          unseen: keys.describe("Keys in its etcd that the API does not return"),
          excluded: keys.describe("Claims whose data is not in the backup, on purpose or not"),
          versions: z
            .object({ talos: z.string(), kubernetes: z.string() })
            .optional()
            .describe("The lab's nearest versions, if it lacks those of the backup"),
          volumes: z
            .object({
              same: keys.describe("Claims whose files match their hashes, and have no damaged database"),
              failed: z.array(
                z.object({ claim: z.string(), reason: z.string(), hint: z.string().optional() }),
              ),
              databases: databases.optional(),
            })
            .optional(),
        })
        .optional(),
    })
    .describe(
      "castle backup and backup verify; exit code 3 if a volume is missing, an object differs, or a drill fails",
    ),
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
            lineage: z.string().optional().describe("Identifies the cluster that wrote it"),
            parent: z.string().optional().describe("The lineage from which that cluster was restored"),
            counter: z.int().optional().describe("Its place in the order; absent for 0.6.0 and earlier"),
            failed: z.string().optional().describe("When it failed its last verification"),
            proved: z.string().optional().describe("When it was verified; absent if it never was"),
            level: verificationLevel.optional(),
            pinned: z.boolean().optional(),
            missingSnapshots: keys.optional().describe("Claims whose snapshots the repository lacks"),
          }),
        )
        .describe("Newest first"),
      kept,
      losses,
    })
    .describe("castle backup list"),
  BackupsPruned: z
    .object({
      castle: z.string(),
      place,
      dryRun: z.boolean().describe("Nothing was changed"),
      removed: keys.describe("Backups that expired, or whose files were already gone"),
      released: snapshots.describe("Snapshots that --release gave up"),
      kept,
      snapshots: z.int().optional().describe("Number of deleted snapshots; absent in a dry run"),
    })
    .describe("castle backup prune"),
  BackupFiles: claimPath.extend({ files: z.array(file) }).describe("castle backup files"),
  BackupExtracted: claimPath
    .extend({
      target: z.string().describe("Absolute path of the copy"),
      dryRun: z.boolean().describe("Nothing was changed"),
      files: z.int().describe("Number of regular files"),
      bytes: z.int(),
      skipped: z.array(path).describe("Devices and pipes"),
    })
    .describe("castle backup extract"),
  BackupsMoved: z
    .object({
      castle: z.string(),
      place,
      from: z.string().optional().describe("The former folder; absent if there is nothing to move"),
      dryRun: z.boolean(),
    })
    .describe("castle backup move"),
  BackupPinned: z
    .object({ castle: z.string(), place, name, pinned: z.boolean() })
    .describe("castle backup pin and backup unpin"),
};
