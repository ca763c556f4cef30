import { randomBytes } from "node:crypto";
import { link, mkdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { hostname, userInfo } from "node:os";
import { dirname } from "node:path";
import { getuid, pid } from "node:process";
import { z } from "zod";
import { identify, isAlive, processIdentityShape } from "./process-identity.ts";
import { parseJson } from "./json.ts";
import { poll, type PollOptions } from "./poll.ts";
import { tryCall } from "./try-call.ts";

const holderShape = z.object({
  process: processIdentityShape,
  host: z.string(),
  /** Missing in locks from older castle versions. */
  user: z.string().optional(),
  /** ISO 8601 */
  since: z.string().optional(),
  /** What the holder is doing, for messages, such as "up". */
  work: z.string(),
  /** Distinguishes two locks of one process. */
  mark: z.string(),
});
export type LockHolder = z.infer<typeof holderShape>;

export interface ProcessLock {
  /** The lock file; its folder exists. */
  readonly path: string;
  readonly work: string;
  /** Creates the error for a lock that is taken. The holder is undefined if it kept changing. */
  readonly lockedError: (holder: LockHolder | undefined) => Error;
}

/**
 * Runs the action under the lock. Takes over the lock of a dead holder, detected by PID, start time and boot ID. A
 * holder on another machine counts as alive.
 */
export async function withProcessLock<T>(lock: ProcessLock, action: () => Promise<T>): Promise<T> {
  const process = await identify(pid);
  if (process === undefined) throw new Error("cannot identify the current process");
  const since = new Date().toISOString();
  const holder: LockHolder = {
    process,
    host: hostname(),
    user: userName(),
    since,
    work: lock.work,
    mark: createMark(),
  };
  const mine = `${JSON.stringify(holder)}\n`;
  // Written to a temporary file and linked into place, so a partial lock file is never visible.
  const draft = `${lock.path}.${createMark()}`;
  await writeFile(draft, mine, { mode: 0o600 });
  try {
    await acquire(lock, draft);
  } finally {
    await rm(draft, { force: true });
  }
  try {
    return await action();
  } finally {
    if ((await readText(lock.path)) === mine) await rm(lock.path, { force: true });
  }
}

/**
 * As `withProcessLock`, but a second caller waits. The lock's folder is created, also again if its last user removes
 * the empty folder.
 * @throws Error if the lock is not free in time
 */
export async function withQueuedLock<T>(
  { path, work }: Pick<ProcessLock, "path" | "work">,
  wait: Pick<PollOptions, "interval" | "timeout" | "signal">,
  action: () => Promise<T>,
): Promise<T> {
  class LockHeldError extends Error {}
  const refused = () => new LockHeldError(`${path} is held by another process`);
  const { done } = await poll(
    async () => {
      let begun = false;
      try {
        await mkdir(dirname(path), { recursive: true, mode: 0o700 });
        const run = () => {
          begun = true;
          return action();
        };
        return { done: await withProcessLock({ path, work, lockedError: refused }, run) };
      } catch (error) {
        const isGone = error instanceof Error && "code" in error && error.code === "ENOENT";
        if (!begun && (error instanceof LockHeldError || isGone)) return undefined;
        throw error;
      }
    },
    { ...wait, onTimeout: refused },
  );
  return done;
}

/** The live process that holds the lock; undefined: none does. */
export async function findLockHolder(path: string): Promise<LockHolder | undefined> {
  const text = await readText(path);
  const holder = text === undefined ? undefined : parseHolder(text);
  return holder !== undefined && (await isHolderAlive(holder)) ? holder : undefined;
}

async function acquire({ path, lockedError }: ProcessLock, draft: string): Promise<void> {
  for (let attempt = 0; attempt < 5; attempt += 1) {
    try {
      await link(draft, path);
      return;
    } catch (error) {
      if (!(error instanceof Error && "code" in error && error.code === "EEXIST")) throw error;
    }
    const held = await readText(path);
    if (held === undefined) continue;
    const holder = parseHolder(held);
    if (holder !== undefined && (await isHolderAlive(holder))) throw lockedError(holder);
    await removeStale(path, held);
  }
  throw lockedError(undefined);
}

/** Removes a stale lock, but puts it back if another process has just acquired it. */
async function removeStale(path: string, held: string): Promise<void> {
  const aside = `${path}.${createMark()}`;
  try {
    await rename(path, aside);
    if ((await readFile(aside, "utf8")) !== held) await link(aside, path).catch(() => undefined);
  } catch {
    // Another process moved it first: the next attempt sees the new lock.
  } finally {
    await rm(aside, { force: true });
  }
}

/** Nothing on this machine shows whether a process of another machine has died. */
async function isHolderAlive({ host, process }: LockHolder): Promise<boolean> {
  return host !== hostname() || (await isAlive(process));
}

/** Returns undefined for a truncated or foreign file, which counts as stale. */
function parseHolder(text: string): LockHolder | undefined {
  return holderShape.safeParse(parseJson(text)).data;
}

async function readText(path: string): Promise<string | undefined> {
  return readFile(path, "utf8").catch(() => undefined);
}

/** The current user's name, or the UID if it has none. */
export function userName(): string {
  return tryCall(() => userInfo().username) ?? String(getuid?.() ?? "unknown");
}

function createMark(): string {
  return randomBytes(6).toString("hex");
}
