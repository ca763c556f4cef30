import pMap from "p-map";
import { z } from "zod";
import { parseJson } from "../../../support/json.ts";
import { heldShape } from "./contents.ts";
import { originShape } from "./origin.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import { PARALLEL_READS } from "./stored-backups.ts";

/* NAME.kept, next to the backups, has a file for each snapshot that retention treats differently from its backup. */

const recordShape = heldShape.extend({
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
export interface StoredCopy extends Readonly<z.infer<typeof recordShape>> {
  /** The repository lacks the snapshot. */
  readonly isMissing?: boolean;
  /** Its backup has another name now, or only its list is left. That list keeps the snapshot. */
  readonly isRenamed?: boolean;
}

export const keptFolder = (castle: string): string => `${castle}.kept`;
const nameRecord = (castle: string, { snapshot }: StoredCopy) =>
  `${keptFolder(castle)}/${encodeURIComponent(snapshot)}.json`;

/** A record that cannot be parsed is left out, but its name still protects the snapshot. */
export async function readRecords(storage: BackupStorage, castle: string): Promise<readonly StoredCopy[]> {
  const files = (await storage.list(keptFolder(castle))).filter(({ name }) => name.endsWith(".json"));
  const records = await pMap(
    files,
    async ({ name }) => {
      const text = await storage.read(`${keptFolder(castle)}/${name}`);
      return recordShape.safeParse(parseJson(text?.toString() ?? "")).data ?? [];
    },
    { concurrency: PARALLEL_READS },
  );
  return records.flat();
}

export function writeRecord(storage: BackupStorage, castle: string, copy: StoredCopy): Promise<void> {
  const text = JSON.stringify(recordShape.parse(copy), undefined, 2);
  return storage.write(nameRecord(castle, copy), Buffer.from(`${text}\n`));
}

export function removeRecord(storage: BackupStorage, castle: string, copy: StoredCopy): Promise<void> {
  return storage.remove(nameRecord(castle, copy));
}
