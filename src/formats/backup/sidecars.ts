import { z } from "zod";
import { type BackupVolumes, saveShape } from "./contents.ts";
import { originFileName, volumesFileName } from "./file-name.ts";
import { addLineage, type Origin, storedOriginShape } from "./origin.ts";

/* The unencrypted files next to a backup: its origin, its volumes, and its verification. */

const drillShape = z.object({
  backup: z.string(),
  at: z.iso.datetime(),
  passed: z.boolean(),
  total: z.int(),
  /** The applications that did not start with their data. */
  others: z.array(z.string()),
});

/** The result of `castle backup verify --apps`. */
export type Drill = Readonly<z.infer<typeof drillShape>>;

export const proofShape = z.object({
  /** The hex SHA-256 of the verified file. */
  sha256: z.string(),
  at: z.iso.datetime(),
  /** `data`: everything was read, but no cluster was started from it. Absent means `cluster`. */
  level: z.enum(["cluster", "data"]).optional(),
  /** The number of objects that were restored unchanged, or read. */
  objects: z.int(),
  /** The cluster's last drill, passed or failed. Later records repeat it, so that it outlives its backup. */
  drill: drillShape.optional(),
});

/** The record of a successful verification. */
export type Proof = Readonly<z.infer<typeof proofShape>>;

/** Takes the place of the proof after a verification has failed. `claims` are those whose data did not pass. */
export const failureShape = z.object({ failedAt: z.iso.datetime(), claims: z.array(z.string()) });
export type FailedVerification = Readonly<z.infer<typeof failureShape>>;

/**
 * Precedes the cluster ID in the origin file of a pinned backup. A schedule or a second computer that knows nothing of pins
 * takes the backup for another cluster's, and so keeps it too.
 */
const PINNED = "pinned:";

export const originFileShape = storedOriginShape
  .extend({
    hasVolumes: z.boolean(),
    /** Only 0.6.0 has set it. */
    lastUnchecked: z.iso.datetime().optional(),
    /** 0.6.0 has replaced the time in the backup's name with this one, because a later backup had an earlier time. */
    taken: z.iso.datetime().optional(),
    /** As in its list of volumes, which takes another request. */
    save: saveShape.optional(),
  })
  .transform((origin): typeof origin & Origin & { readonly isPinned?: boolean } =>
    addLineage(
      origin.cluster.startsWith(PINNED)
        ? { ...origin, cluster: origin.cluster.slice(PINNED.length), isPinned: true }
        : origin,
    ),
  );

/** Whether 0.5.0 or an earlier release may have written the backup. */
export function isFromBefore060(origin: NewOrigin | undefined): boolean {
  return (origin?.counter ?? origin?.lastUnchecked) === undefined;
}

export type NewOrigin = Omit<z.infer<typeof originFileShape>, "hasVolumes">;

export const formatJson = (value: object): Buffer => Buffer.from(`${JSON.stringify(value, undefined, 2)}\n`);

/** The unencrypted files next to a backup, by name. */
export function formatSidecars(
  name: string,
  origin: NewOrigin,
  volumes: BackupVolumes | undefined,
): readonly (readonly [string, Buffer])[] {
  // A reason may quote a pod's output or the names of its files.
  const missing = volumes?.missing.map((gap) => ({ ...gap, reason: "see backup.json in the backup" }));
  return [
    ...(volumes === undefined ? [] : [[volumesFileName(name), formatJson({ ...volumes, missing })] as const]),
    formatOrigin(name, { ...origin, hasVolumes: volumes !== undefined, save: volumes?.save }),
  ];
}

export function formatOrigin(
  name: string,
  origin: z.infer<typeof originFileShape>,
): readonly [name: string, content: Buffer] {
  const { isPinned, ...fields } = origin;
  const cluster = isPinned === true ? `${PINNED}${origin.cluster}` : origin.cluster;
  return [originFileName(name), formatJson({ ...fields, cluster })];
}
