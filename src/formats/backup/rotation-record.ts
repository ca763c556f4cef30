import { z } from "zod";
import { originShape } from "./origin.ts";

/* A file in NAME.keys, next to the backups: age around JSON, with the new secrets from one rotation. */

/*
 * A backup is never changed, so it keeps the credentials of its time. Each rotation adds a file with the new ones to
 * NAME.keys next to the backups: age around JSON, for the same recipients as the backups.
 */

export const rotationRecordShape = z.object({
  at: z.iso.datetime(),
  origin: originShape,
  /** The times in the names of the backups that existed, although a wrong clock has dated them after `at`. */
  alsoFor: z.array(z.string()).optional(),
  /** Entries of the secret store, by name. */
  secrets: z.record(z.string(), z.string()),
});

export type RotationRecord = z.infer<typeof rotationRecordShape>;

/** It also has the history of the secret store, in its subfolder `secrets`. */
export function keysFolder(castle: string): string {
  return `${castle}.keys`;
}
