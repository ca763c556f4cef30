import { ignoreFailure } from "../../../../support/errors/failure.ts";
import { volumePath } from "../../../../manifests/platform/storage/layout.ts";
import type { LiveVolume } from "./live-volume.ts";

/** For each of the three ranges of depth. */
const SEARCH_TIMEOUT_SECONDS = 5;

/**
 * Prints the kind of database for each file of one. A folder with PostgreSQL's log counts too, because it may have a claim of its
 * own. A SQLite database consists of whole pages, so few other files are opened. An encrypted one has no header, but may have a log.
 */
const CHECK = `
sizes=$(stat -c %s "$@") || sizes=$(for file; do stat -c %s "$file" || echo 1; done)
for size in $sizes; do
  case $1 in
    */PG_VERSION|*/0000????0000????000000??) echo PostgreSQL;;
    */ibdata1|*/ib_logfile0|*/aria_log_control|*/#ib_redo*) echo MySQL or MariaDB;;
    */WiredTiger) echo MongoDB;;
    *) if [ $((size % 512)) = 0 ] && { [ -f "$1-wal" ] || [ "$(head -c 15 "$1")" = "SQLite format 3" ]; }; then echo SQLite; fi;;
  esac
  shift
done`;

/** Upper folders come first, so that a million photos further down do not use up the time. */
const SEARCH = `
cd "$1"
for depths in '-maxdepth 2' '-mindepth 3 -maxdepth 4' '-mindepth 5'; do
  timeout ${SEARCH_TIMEOUT_SECONDS} find . -xdev $depths -type f -size +0 -exec sh -c "$2" sh {} + 2>/dev/null || true
done | sort -u`;

/** The kinds of databases in a volume; undefined if the search fails. It can miss one among very many files. */
export async function findDatabases({
  claim,
  run,
}: Pick<LiveVolume, "claim" | "run">): Promise<string[] | undefined> {
  return (await run(SEARCH, [volumePath(claim), CHECK]).catch(ignoreFailure))?.split("\n").filter(Boolean);
}
