import { z } from "zod";
import { heldShape } from "./contents.ts";
import { originShape } from "./origin.ts";

/* NAME.kept, next to the backups, has a file for each snapshot that retention treats differently from its backup. */

export const keptCopyShape = heldShape.extend({
  /** ISO 8601. */
  taken: z.iso.datetime(),
  /** The file name of the backup that took it. That file may be deleted. */
  backup: z.string(),
  origin: originShape.or(z.undefined()),
  /** The time of the first backup in which the claim had lost most of this data. */
  lostAt: z.iso.datetime().optional(),
  /** The same for a claim that has shrunk by less. */
  shrunkAt: z.iso.datetime().optional(),
  /** `replaced`: the owner has restored an older copy over this data. `released`: it expires with its backup. */
  decision: z.enum(["replaced", "released"]).optional(),
  /** The claims to which a restore of it has begun, and not ended, and those from `nameMoved` that lack its data. */
  awaitedBy: z.array(z.string()).optional(),
  /** As in its backup's origin. */
  isMisdated: z.boolean().optional(),
});

/** One snapshot of a claim. */
export interface StoredCopy extends Readonly<z.infer<typeof keptCopyShape>> {
  /** The repository lacks the snapshot. */
  readonly isMissing?: boolean;
  /** Its backup has another name now, or only its list is left. That list keeps the snapshot. */
  readonly isRenamed?: boolean;
}

export const keptFolder = (castle: string): string => `${castle}.kept`;
export const keptFileName = (castle: string, { snapshot }: StoredCopy): string =>
  `${keptFolder(castle)}/${encodeURIComponent(snapshot)}.json`;
