import { ignoreFailure } from "../../../../support/errors/failure.ts";
import { keptFolder } from "../../../../formats/backup/kept-copy.ts";
import type { BackupPlace } from "../../files/rotated-secrets.ts";

/*
 * A restored PostgreSQL would write WAL segments with the names of those that it has archived since the backup, and
 * barman-cloud replaces them without an error. After an archive recovery, it uses the first timeline without a history file.
 */

/**
 * castle's timelines are 100, 200, and so on. Failovers count up by one, so none that castle has missed can have taken
 * such a number. A recovery from an earlier base backup stops looking at the gap, and returns what it returned before.
 */
export const TIMELINE_STEP = 100;
/** For the failovers since a Cluster's status was saved. */
const MARGIN = 20;

/**
 * Chooses the timeline of a restored database. The record next to the backups outlives a restored or new etcd, and tells
 * what an archive that is still unreachable cannot.
 * @param latest the last timeline in the Cluster's status
 */
export async function reserveTimeline(
  { storage, castle }: BackupPlace,
  database: string,
  latest: number,
): Promise<number> {
  const name = `${keptFolder(castle)}/${encodeURIComponent(database)}.timeline`;
  const reserved = Number((await storage.read(name))?.toString()) || 0;
  const timeline = TIMELINE_STEP * Math.ceil((Math.max(latest, reserved) + MARGIN) / TIMELINE_STEP);
  // A read-only location can be restored from.
  await storage.write(name, Buffer.from(`${timeline}\n`)).catch(ignoreFailure);
  return timeline;
}

/**
 * A script that prepares the data directory in $data. Its restore_command fetches no WAL, so the database gets the data of
 * castle's backup. It reports the timelines to skip as existing, and asks the archive about the others.
 * It also marks the backup's segments as archived. Otherwise the last one would be archived as SEGMENT.partial, which
 * barman-cloud prefers to the complete SEGMENT.zst.
 */
export function buildNewTimeline(timeline: number): string {
  const command = [
    "f=%f; s=pg_wal/archive_status/$f",
    "if [ -e pg_wal/$f ]; then [ -e $s.ready ] || : >>$s.done; exit 1; fi",
    `[ "\${f#*.}" = history ] || exit 1; n=$((0x\${f%%.*}))`,
    `if [ $((n %% ${TIMELINE_STEP})) != 0 ] || [ $n -lt ${timeline} ]; then : >%p`,
    "else /controller/manager wal-restore $f %p; fi",
  ].join("; ");
  // The operator rewrites override.conf when the instance becomes a replica. A hot standby would refuse to start
  // if max_connections has been lowered since the backup.
  return `if [ -e "$data/global/pg_control" ] && [ ! -e "$data/standby.signal" ]; then
cat >>"$data/override.conf" <<'END'

restore_command = '${command}'
recovery_target_timeline = 'current'
hot_standby = 'off'
END
: >"$data/recovery.signal"; chown $(stat -c %u:%g "$data/PG_VERSION") "$data/override.conf" "$data/recovery.signal"
fi`;
}
