import { originFileName, parseBackupName } from "../../../formats/backup/file-name.ts";
import type { Lineage } from "../../../formats/backup/lineage.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { BackupPlace } from "../files/rotated-secrets.ts";
import { openCatalog, readOrigins, type StoredBackup } from "../files/stored-backups.ts";

/**
 * Returns an error if the usual location has neither the last backup that the cluster remembers, nor a later one. For
 * example, its share is not mounted, or that backup is in the folder of another computer.
 */
export async function findStaleLocation(
  { storage, castle }: BackupPlace,
  lineage: Lineage | undefined,
): Promise<CastleError | undefined> {
  if (lineage?.last === undefined) return undefined;
  const { name, counter, place } = lineage.last;
  const catalog = await openCatalog(storage, castle);
  if (catalog.files.has(name) || catalog.files.has(originFileName(name))) return undefined;
  // The schedule of an earlier release writes no counter.
  const isLater = ({ origin, taken }: StoredBackup) =>
    origin?.lineage === lineage.id &&
    (origin.counter === undefined
      ? taken > (parseBackupName(name)?.taken ?? taken)
      : origin.counter > counter);
  if ((await readOrigins(catalog, castle)).some(isLater)) return undefined;
  const isSamePlace = place === storage.description;
  return new CastleError("backup/stale-location", {
    message: `${storage.description} lacks the cluster's last backup, ${name}${isSamePlace ? "" : `, which was written to ${place}`}`,
    hint: `${isSamePlace ? "mount its share or disk, or use the computer that has that backup" : "set backup.to to that location, or copy its contents here"}. To go on in this location without it: castle backup --new-location${isSamePlace ? "" : ", and castle up for a schedule"}`,
  });
}

/** @throws CastleError backup/stale-location */
export async function assertNotStale(place: BackupPlace, lineage: Lineage | undefined): Promise<void> {
  const stale = await findStaleLocation(place, lineage);
  if (stale !== undefined) throw stale;
}
