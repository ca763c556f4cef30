import { z } from "zod";

/* NAME.volumes, next to the backups, is a restic repository with a few files of castle's own. */

export function repositoryFolder(castle: string): string {
  return `${castle}.volumes`;
}

/** Followed by the name of the backup's file. */
export const BACKUP_TAG = "castle-backup=";
/** The tag of 0.5.0 and earlier, which delete every snapshot that has it once the backup's file is gone. */
const FORMER_TAG = "backup=";

export interface BackupTag {
  /** The name of the backup's file. */
  readonly backup: string;
  /** 0.5.0 or an earlier release took the snapshot. Those do not record that a backup is running. */
  readonly isFormer: boolean;
}

/** Returns undefined for a tag that castle did not set. */
export function parseBackupTag(tag: string): BackupTag | undefined {
  const prefix = [BACKUP_TAG, FORMER_TAG].find((one) => tag.startsWith(one));
  return prefix === undefined
    ? undefined
    : { backup: tag.slice(prefix.length), isFormer: prefix === FORMER_TAG };
}

export function rereadFile(castle: string): string {
  return `${repositoryFolder(castle)}/reread.json`;
}

/** The last part that was intact, and the day (UTC) on which it was read. */
export const rereadShape = z.object({ part: z.int().min(1), day: z.string() });
