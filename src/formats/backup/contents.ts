import { z } from "zod";
import type { Secret } from "../../support/secret.ts";

const claim = z.string().meta({ description: "NAMESPACE/CLAIM" });

const sourceShape = z
  .object({
    storageClass: z.string(),
    method: z.enum(["files", "base-backup"]),
    user: z.string().optional().meta({ description: "UID:GID of its application" }),
    mountPoint: z.string().optional().meta({ description: "Of the node's file system that had its folder" }),
  })
  .meta({ description: "Set if it was read through its claim, and not as a folder of a data disk" });

const consistencyShape = z
  .object({
    pointInTime: z.boolean().meta({ description: "The snapshot is the state of one moment" }),
    pausedMs: z.int().optional().meta({ description: "The longest pause of its pods" }),
    reason: z.string().optional().meta({ description: "Why it is not of one moment" }),
    databases: z
      .array(z.string())
      .optional()
      .meta({ description: "If it is not of one moment: the kinds of databases in it, such as SQLite" }),
  })
  .meta({ description: "Absent for a base backup, for a save, and if it was not checked" });

export type Consistency = z.infer<typeof consistencyShape>;

export const birthsShape = z
  .object({
    folder: z.int(),
    oldest: z.int().optional(),
    tenthOldest: z.int().optional(),
    youngest: z.int().optional(),
    isRenewed: z.boolean().optional().meta({ description: "The files of the backup before were gone" }),
  })
  .meta({
    description:
      "The volume's identity: when its top folder and its files were created, in Unix milliseconds. Absent if that is unknown",
  });

export type Births = z.infer<typeof birthsShape>;

export const heldShape = z.object({
  claim,
  node: z.string(),
  disk: z.string().meta({ description: "ID of the data disk, volume or database that it was read from" }),
  snapshot: z.string().meta({ description: "ID of its restic snapshot" }),
  bytes: z.int(),
  diskBytes: z.int().optional().meta({ description: "Space that it used on the disk" }),
  files: z.int(),
  own: z
    .object({ files: z.int(), bytes: z.int(), except: z.array(z.string()) })
    .optional()
    .meta({ description: "If other volumes have folders in it: what it has outside those folders" }),
  hook: z.boolean().meta({ description: "A pod's backup command ran for it" }),
  stopped: z.boolean().optional().meta({ description: "Its pods were stopped while it was read" }),
  consistency: consistencyShape.optional(),
  source: sourceShape.optional(),
  covers: z.array(claim).optional().meta({ description: "The other claims of the same database" }),
  claimUid: z.string().optional().meta({ description: "Set if it was read through its claim" }),
  restoredFrom: z
    .string()
    .optional()
    .meta({ description: "ID of the snapshot that was restored to this disk" }),
  births: birthsShape.optional(),
  filledAt: z.int().optional().meta({ description: "When castle last filled this volume, in Unix seconds" }),
});

export const saveShape = z
  .object({
    command: z.string(),
    isReplaced: z
      .boolean()
      .meta({ description: "The command has overwritten the data, so only its name selects this backup" }),
  })
  .meta({ description: "Set if a command took it, of only the volumes that it was about to destroy" });

export const volumesShape = z.object({
  held: z.array(heldShape),
  missing: z
    .array(
      z.object({
        node: z.string(),
        claim: claim.optional(),
        reason: z.string(),
        storageClass: z.string().optional().meta({ description: "Set if it is read through its claim" }),
      }),
    )
    .meta({ description: "What could not be backed up; without a claim, all volumes of the node" }),
  foreign: z
    .array(
      z.object({
        claim,
        storageClass: z.string(),
        excluded: z.boolean().optional().meta({ description: "It is left out on purpose" }),
        reason: z.string().optional(),
      }),
    )
    .meta({ description: "Volumes that were not selected for the backup" }),
  disks: z.array(z.string()).meta({ description: "IDs of the data disks that were backed up completely" }),
  restored: z.array(z.string()).optional().meta({
    description: "IDs of the snapshots that 0.6.0 or an earlier release had restored to those disks",
  }),
  withoutApi: z.boolean().optional().meta({
    description: "The Kubernetes API did not respond, so the backup cannot create the claims again",
  }),
  save: saveShape.optional(),
});

/** The volumes that a backup holds, and those that it does not. */
export type BackupVolumes = Readonly<z.infer<typeof volumesShape>>;
export type HeldVolume = BackupVolumes["held"][number];

const strings = z.record(z.string(), z.string()).default({});
const described = { labels: strings, annotations: strings };
const metadata = z.object({
  namespace: z.string(),
  name: z.string(),
  ...described,
  ownerReferences: z.array(z.unknown()).optional(),
});

export const savedPodShape = z.object({ metadata, spec: z.unknown() });

const walArchiveShape = z.object({
  name: z.string(),
  /** How many instances the database has. */
  instances: z.int(),
  /** Why the archive may not lead to the database's current data. */
  defect: z.string().optional(),
  /** Why the operator would not recover from it. */
  obstacle: z.string().optional(),
  /** The owner wants castle's backup instead. */
  isBypassed: z.boolean().optional(),
});

/** Where a CloudNativePG cluster archives its write-ahead log. */
export type WalArchive = z.infer<typeof walArchiveShape>;

export const savedClaimShape = z.object({
  claim: z.object({
    metadata,
    spec: z.looseObject({ storageClassName: z.string(), volumeName: z.string() }).partial(),
  }),
  namespace: z.object(described),
  /** Its PersistentVolume, if that is valid in another cluster. */
  volume: z.unknown().optional(),
  /** Set if its data may outlive the cluster. */
  place: z.enum(["data-disk", "user-volume", "external"]).optional(),
  /** Its node, unless any node can mount it. */
  node: z.string().optional(),
  /** That of its database. */
  walArchive: walArchiveShape.optional(),
});

/** What is needed to create a claim again. */
export type SavedClaim = z.infer<typeof savedClaimShape>;

export const manifestShape = z.strictObject({
  format: z.literal(1),
  castle: z.string(),
  /** When etcd was read, ISO 8601, UTC. */
  taken: z.iso.datetime(),
  /** The Talos cluster ID, and the SHA-256 of the CA that the nodes trust. */
  cluster: z.string(),
  authority: z.string(),
  /** With the leading v. */
  talos: z.string(),
  kubernetes: z.string(),
  etcd: z.strictObject({
    /** The latest revision in the snapshot. */
    revision: z.string(),
    /** The number of keys under /registry, that is, of Kubernetes objects. */
    objects: z.int(),
  }),
  volumes: volumesShape.optional(),
  /** For `castle up` with a new etcd. `cluster` is the UID of kube-system. */
  claims: z.object({ cluster: z.string(), definitions: z.array(savedClaimShape) }).optional(),
  /** SHA-256 of the other files by their names. */
  files: z.record(z.string(), z.string()),
});

/** A backup's metadata. */
export type Manifest = Readonly<z.infer<typeof manifestShape>>;

/** Everything needed to recreate the cluster, including its objects. */
export interface BackupContents {
  readonly manifest: Manifest;
  /** castle.yaml, as its author wrote it. */
  readonly spec: string;
  /** The unmodified files that castle.yaml references, by relative path. */
  readonly files: ReadonlyMap<string, Uint8Array>;
  /** The contents of the secret store, by name. */
  readonly secrets: ReadonlyMap<string, Secret>;
  /** As etcd streamed it: the database and its hash. */
  readonly snapshot: Buffer;
}
