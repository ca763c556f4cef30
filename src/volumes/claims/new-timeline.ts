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
 * A script that prepares the data directory in $data. Its restore_command fetches no WAL, so the database gets the data of
 * castle's backup. It reports the timelines to skip as existing, and asks the archive about the others.
 * @param latest the last timeline that is known to be in use
 */
export function buildNewTimeline(latest: number): string {
  const command = [
    `f=%f; [ "\${f#*.}" = history ] && [ ! -e pg_wal/$f ] || exit 1; n=$((0x\${f%%.*}))`,
    `if [ $((n %% ${TIMELINE_STEP})) != 0 ] || [ $n -le ${latest + MARGIN} ]; then : >%p`,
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
