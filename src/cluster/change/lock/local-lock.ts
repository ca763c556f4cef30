import { CastleError } from "../../../support/errors/castle-error.ts";
import { type LockHolder, withProcessLock } from "../../../support/process-lock.ts";

/**
 * Runs the work while holding the lock that excludes other processes on this machine. The lock of a dead process is
 * taken over.
 * @throws CastleError lifecycle/locked with the holder
 */
export async function withLocalLock<T>(path: string, verb: string, work: () => Promise<T>): Promise<T> {
  return withProcessLock({ path, work: verb, lockedError: (holder) => lockedError(path, holder) }, work);
}

function lockedError(path: string, holder: LockHolder | undefined): CastleError {
  if (holder === undefined) {
    return new CastleError("lifecycle/locked", {
      message: `Cannot acquire ${path}: other commands keep taking it`,
      hint: "run the same command again",
    });
  }
  const { work, host, process, user, since } = holder;
  const who = user === undefined ? host : `${user}@${host}`;
  return new CastleError("lifecycle/locked", {
    message: `castle ${work} is already running on this cluster: process ${process.pid} of ${who}${since === undefined ? "" : `, since ${since}`}`,
    hint: `wait for it to finish, then run the same command again; if ${host} no longer exists, remove ${path}`,
    details: { pid: process.pid, host, verb: work, user, since },
  });
}
