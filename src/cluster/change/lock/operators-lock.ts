import { setTimeout as delay } from "node:timers/promises";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Report } from "../../../support/journal/step.ts";
import type { HeldLock, LockBackend } from "../../../support/lock-backend.ts";
import { tryPoll } from "../../../support/poll.ts";
import { HEARTBEAT_MS, lockedError, readHolderState } from "./lock-record.ts";
import { type LockRecord, parseLockRecord } from "../../../formats/lock-record.ts";

export interface OperatorsLock {
  /**
   * The lock is taken in all of these, in the same order for all operators. An operator who cannot reach one of them is
   * still excluded by the next.
   */
  readonly backends: readonly LockBackend[];
  /** This process's record; `renewed` is updated here. */
  readonly record: LockRecord;
  /** Milliseconds between renewals, the same for all operators; 15 000 by default. */
  readonly heartbeat?: number;
  readonly report: Report;
  readonly now: () => Date;
  readonly signal: AbortSignal;
}

/** Attempts to take a lock that other operators keep changing. */
const ATTEMPTS = 4;

/**
 * Runs the work while holding the lock that excludes all other operators, on any machine. The signal also fires if the
 * lock is lost, which happens if it was not renewed for too long.
 * @throws CastleError lifecycle/locked with the holder, lifecycle/lock-lost
 */
export async function withOperatorsLock<T>(
  lock: OperatorsLock,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return acquireFrom(lock, 0, work);
}

/** @param index of the next backend; the earlier ones are locked, or cannot be */
async function acquireFrom<T>(
  lock: OperatorsLock,
  index: number,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const backend = lock.backends[index];
  if (backend === undefined) return work(lock.signal);
  const acquireNext = (signal: AbortSignal) => acquireFrom({ ...lock, signal }, index + 1, work);
  const held = await tryAcquire({ ...lock, backend });
  if (held === undefined) return acquireNext(lock.signal);
  let own = held;
  const lost = new AbortController();
  const ended = new AbortController();
  const heartbeats = sendHeartbeats(
    { ...lock, backend },
    { ended: ended.signal, lost },
    () => own,
    (next) => (own = next),
  );
  try {
    const signal = AbortSignal.any([lock.signal, lost.signal]);
    return await acquireNext(signal);
  } catch (error) {
    if (lost.signal.aborted && !lock.signal.aborted) throw lockLostError({ ...lock, backend }, error);
    throw error;
  } finally {
    ended.abort();
    await heartbeats;
    // The backend may be gone by now, like a lab that was deleted. A lock that remains is recognized as stale.
    await backend.release(own).catch(() => undefined);
  }
}

interface BackendLock extends OperatorsLock {
  readonly backend: LockBackend;
}

/**
 * Returns undefined, with a warning, if a backend cannot be locked. Git may be down during a restore, its credentials
 * may not exist before the first `up`, and a token may lack a privilege. None of that may keep the cluster from being
 * changed.
 */
async function tryAcquire(lock: BackendLock): Promise<HeldLock | undefined> {
  const { backend, backends, report } = lock;
  try {
    return await acquire(lock);
  } catch (error) {
    if (!(error instanceof CastleError) || !isUnavailable(error)) throw error;
    const others = backends.filter((other) => other !== backend).map(({ description }) => description);
    const then =
      others.length === 0
        ? "Operators on other machines are not locked out"
        : `Only ${others.join(" and ")} can lock others out`;
    const message = `Cannot store the operators' lock in ${backend.description}: ${error.message}. ${then}`;
    report({ type: "warning", message, ...(error.hint === undefined ? {} : { hint: error.hint }) });
    return undefined;
  }
}

function isUnavailable({ code }: CastleError): boolean {
  return code.startsWith("gitops/") || code === "infra/permission-denied";
}

async function acquire(lock: BackendLock): Promise<HeldLock> {
  const { backend, record, now, report } = lock;
  for (let attempt = 0; attempt < ATTEMPTS; attempt += 1) {
    const seen = await backend.read();
    if (seen !== undefined) {
      const holder = parseLockRecord(seen.text);
      if (holder !== undefined) {
        await assertHolderDead(lock, seen, holder);
        report({
          type: "warning",
          message: `Taking over a stale lock: castle ${holder.work} by ${holder.user}@${holder.host} (started ${holder.since}) is no longer running`,
        });
      }
    }
    const text = JSON.stringify({ ...record, renewed: now().toISOString() });
    const version = await backend.take(text, seen);
    if (version !== undefined) return { text, version };
  }
  throw new CastleError("lifecycle/locked", {
    message: `Cannot acquire the lock of cluster ${record.castle} (${backend.description}): other commands keep taking it`,
    hint: "run the same command again",
  });
}

/** Returns if the holder is dead. If only the clocks suggest that, the lock is watched for some time first. */
async function assertHolderDead(lock: BackendLock, seen: HeldLock, holder: LockRecord): Promise<void> {
  const { backend, record, heartbeat = HEARTBEAT_MS, now, report, signal } = lock;
  const state = await readHolderState(holder, { own: record, now: now(), heartbeat });
  const watchTime = WATCH_HEARTBEATS * heartbeat;
  switch (state) {
    case "alive":
      throw lockedError(holder, backend.description);
    case "dead":
      return;
    case "silent": {
      report({
        type: "warning",
        message: `castle ${holder.work} by ${holder.user}@${holder.host} has not renewed its lock since ${holder.renewed}; waiting up to ${Math.ceil(watchTime / 1000)} s`,
      });
      const later = await tryPoll(
        async () => {
          const found = await backend.read();
          return found?.text === seen.text ? undefined : { found };
        },
        { interval: heartbeat / 8, timeout: watchTime, signal },
      );
      if (later?.found !== undefined) throw lockedError(holder, backend.description);
      return;
    }
    default:
      return state satisfies never;
  }
}

/** In heartbeats: a living holder renews its lock within one, plus the duration of the call. */
const WATCH_HEARTBEATS = 5 / 3;

interface HeartbeatSignals {
  readonly ended: AbortSignal;
  readonly lost: AbortController;
}

/** Renews the lock until the work ends. Errors are retried: the lock is lost only if it has another holder. */
async function sendHeartbeats(
  { backend, record, heartbeat = HEARTBEAT_MS, now, report }: BackendLock,
  { ended, lost }: HeartbeatSignals,
  own: () => HeldLock,
  owned: (held: HeldLock) => void,
): Promise<void> {
  let unreachable = false;
  for (;;) {
    if (await delay(heartbeat, false, { signal: ended }).catch(() => true)) return;
    const text = JSON.stringify({ ...record, renewed: now().toISOString() });
    try {
      const version = await backend.renew(text, own());
      const current = version === undefined ? await backend.read() : { text, version };
      // If only the response to a renewal was lost, the lock still has this holder.
      if (current === undefined || parseLockRecord(current.text)?.mark !== record.mark) {
        lost.abort(new CastleError("command/interrupted", { message: "the operators' lock was lost" }));
        return;
      }
      owned(current);
      unreachable = false;
    } catch (error) {
      if (!unreachable) {
        const message = error instanceof Error ? error.message : String(error);
        report({
          type: "warning",
          message: `The operators' lock (${backend.description}) cannot be renewed: ${message}`,
        });
      }
      unreachable = true;
    }
  }
}

function lockLostError({ backend, record }: BackendLock, cause: unknown): CastleError {
  return new CastleError("lifecycle/lock-lost", {
    message: `The lock of cluster ${record.castle} (${backend.description}) was taken over by another operator, so castle ${record.work} stopped`,
    hint: "wait for the other operation to finish, then run the same command again to resume",
    cause,
  });
}
