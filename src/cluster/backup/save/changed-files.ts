/*
 * restic reads a file again only if its size, times, or inode have changed. A write to a mapped page that is already
 * dirty changes none of them, and a network file system may report outdated ones.
 */

/** Runs a script with the volume's path in $VOLUME or $FOLDER, and returns its output. */
type RunScript = (script: string, args: readonly string[]) => Promise<string>;

/** Afterward, the first write to any page sets its file's time. @returns the node's time from before that */
export async function flushWrites(run: RunScript): Promise<string> {
  return (await run('date +%s; sync -f "${VOLUME:-$FOLDER}"', [])).trim();
}

/** `chmod u+` changes nothing but a file's ctime, which no backup restores. */
const EXPOSE = `cd "\${VOLUME:-$FOLDER}" || { echo all; exit; }
case $(stat -f -c %T .) in nfs*|cifs|smb*|ceph|fuse*) echo all; exit;; esac
find . -type f -mmin -$((($(date +%s) - $1) / 60 + 2)) -exec chmod u+ {} + 2>/dev/null || echo all`;

/**
 * Makes restic read the files that were written since `flushWrites`. Call this once the pods have stopped.
 * @returns the flags for `restic backup`
 */
export async function exposeChanges(run: RunScript, started: string): Promise<readonly string[]> {
  return (await run(EXPOSE, [started])) === "" ? [] : ["--force"];
}
