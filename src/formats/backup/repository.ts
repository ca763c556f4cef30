import { z } from "zod";

/* NAME.volumes, next to the backups, is a restic repository with a few files of castle's own. */

/** Followed by the name of the backup's file. */
export const BACKUP_TAG = "castle-backup=";
/** The tag of 0.5.0 and earlier, which delete every snapshot that has it once the backup's file is gone. */
export const FORMER_TAG = "backup=";

/** The last part that was intact, and the day (UTC) on which it was read. */
export const rereadShape = z.object({ part: z.int().min(1), day: z.string() });
