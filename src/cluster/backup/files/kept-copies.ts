import pMap from "p-map";
import { parseJson } from "../../../support/json.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import { PARALLEL_READS } from "./stored-backups.ts";
import {
  formatKeptCopy,
  keptCopyShape,
  type StoredCopy,
  keptFolder,
  keptFileName,
} from "../../../formats/backup/kept-copy.ts";

/** A record that cannot be parsed is left out, but its name still protects the snapshot. */
export async function readRecords(storage: BackupStorage, castle: string): Promise<readonly StoredCopy[]> {
  const files = (await storage.list(keptFolder(castle))).filter(({ name }) => name.endsWith(".json"));
  const records = await pMap(
    files,
    async ({ name }) => {
      const text = await storage.read(`${keptFolder(castle)}/${name}`);
      return keptCopyShape.safeParse(parseJson(text?.toString() ?? "")).data ?? [];
    },
    { concurrency: PARALLEL_READS },
  );
  return records.flat();
}

/** Whether the snapshot needs a record even while its backup lists it. */
export function isMarked({ decision, lostAt, awaitedBy, keptUntil, restoredIn }: StoredCopy): boolean {
  return (decision ?? lostAt ?? awaitedBy ?? keptUntil ?? restoredIn) !== undefined;
}

export function writeRecord(storage: BackupStorage, castle: string, copy: StoredCopy): Promise<void> {
  return storage.write(keptFileName(castle, copy), formatKeptCopy(copy));
}

export function removeRecord(storage: BackupStorage, castle: string, copy: StoredCopy): Promise<void> {
  return storage.remove(keptFileName(castle, copy));
}
