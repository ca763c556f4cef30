import { ignoreFailure } from "../../../support/errors/failure.ts";
import { quoteMessage } from "../../../support/quote.ts";
import { formatClaim, type VolumeLocation, volumePath } from "../../../manifests/platform/storage/layout.ts";
import { runInMover, type TemporaryMover } from "../../volumes/mover.ts";
import type { VolumeAccess } from "./stop-workloads.ts";

const MAX_NAMED_FILES = 3;
/** For each of the three ranges of depth. */
const SEARCH_TIMEOUT_SECONDS = 5;

/** A database consists of whole pages, so few other files are opened. An encrypted one has no header, but may have a log. */
const CHECK = String.raw`
sizes=$(stat -c %s "$@") || sizes=$(for file; do stat -c %s "$file" || echo 1; done)
for size in $sizes; do
  if [ $((size % 512)) = 0 ] && { [ -f "$1-wal" ] || [ "$(head -c 15 "$1")" = "SQLite format 3" ]; }; then
    printf '%s\0' "$1"
  fi
  shift
done`;

/** Upper folders come first, so that a million photos further down do not use up the time. */
const SEARCH = `
cd "$1"
for depths in '-maxdepth 2' '-mindepth 3 -maxdepth 4' '-mindepth 5'; do
  timeout ${SEARCH_TIMEOUT_SECONDS} find . -xdev $depths -type f -size +0 -exec sh -c "$2" sh {} + 2>/dev/null || true
done | head -c 65536`;

/** Best effort: a search that fails or runs out of time does not fail the backup. @param pod NAMESPACE/NAME */
export async function warnOfSqlite(
  { api, report, signal }: VolumeAccess,
  { claim, node, via }: VolumeLocation & { readonly via?: TemporaryMover | undefined },
  pod: string,
): Promise<void> {
  const command = { node, via, script: SEARCH, args: [volumePath(claim), CHECK], signal };
  const files = ((await runInMover(api, command).catch(ignoreFailure)) ?? "").split("\0").slice(0, -1);
  if (files.length === 0) return;
  const names = files.slice(0, MAX_NAMED_FILES).map((file) => quoteMessage(JSON.stringify(file.slice(2))));
  const list = names.join(", ") + (files.length > names.length ? ", and more" : "");
  // The log of a scheduled backup has no hints, so the message names the annotation.
  report({
    type: "warning",
    message: `${formatClaim(claim)} has ${files.length === 1 ? "a SQLite database" : "SQLite databases"} (${list}) and is copied while pod ${pod} uses it, so the copy may be corrupt. Add the annotation castle.dev/backup-stop: "true" to the pod's template`,
    hint: "to keep the pod running, add a backup command instead: see docs/tasks/backup-databases.md",
  });
}
