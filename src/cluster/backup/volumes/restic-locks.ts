import type { BackupPlace } from "../files/rotated-secrets.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { repositoryFolder } from "../../../formats/backup/repository.ts";
import { listIds } from "./repository.ts";

/*
 * A restic lock names only its host, which is a mover's pod. A restored copy of a cluster even has pods of the same names.
 * So each cluster lists its hosts in NAME.volumes/writers, as empty files named WRITER.HOST. WRITER.running exists during its
 * backup.
 */

export interface Writer {
  readonly repository: BackupPlace;
  /** The cluster's lineage. */
  readonly writer: string;
}

const RUNNING = "running";
/** restic renews a lock every 5 minutes, and takes one of this age for stale. */
const EXPIRY_MINUTES = 30;
/** Another cluster takes its snapshots before it writes the file of their backup. */
export const LONGEST_BACKUP_MS = 7 * 24 * 60 * 60 * 1000;

const folder = ({ castle }: BackupPlace) => `${repositoryFolder(castle)}/writers`;
const nameFile = ({ repository, writer }: Writer, host: string) => `${folder(repository)}/${writer}.${host}`;

/** Call this before restic takes a lock on that host. */
export function recordHost(session: Writer, host: string): Promise<void> {
  return session.repository.storage.write(nameFile(session, host), Buffer.of());
}

export interface Writers {
  readonly isRunning: boolean;
  readonly isOtherRunning: boolean;
  readonly own: ReadonlySet<string>;
  readonly others: ReadonlySet<string>;
}

export async function readWriters({ repository, writer }: Writer): Promise<Writers> {
  const [own, others] = [new Set<string>(), new Set<string>()];
  for (const { name, modified = Date.now() } of await repository.storage.list(folder(repository))) {
    const [id, host = ""] = name.split(".");
    if (id === writer) own.add(host);
    // A cluster whose host has died never takes a next backup.
    else if (host !== RUNNING || Date.now() - modified < LONGEST_BACKUP_MS) others.add(host);
  }
  // A backup that was killed counts until the next one ends.
  return { isRunning: own.delete(RUNNING), isOtherRunning: others.delete(RUNNING), own, others };
}

/** Marks this cluster's backup as running. Its hosts stay listed while a lock may be theirs. */
export async function whileWriting<T>(session: Writer, work: () => Promise<T>): Promise<T> {
  const { repository } = session;
  const cleanUp = async () => {
    const hosts = (await listIds(repository, "locks")).length === 0 ? (await readWriters(session)).own : [];
    for (const host of [...hosts, RUNNING]) await repository.storage.remove(nameFile(session, host));
  };
  await recordHost(session, RUNNING);
  try {
    return await work();
  } finally {
    await cleanUp().catch(ignoreFailure);
  }
}

interface LockChecks {
  /** Whether restic has certainly ended on one of this cluster's hosts. */
  readonly hasEnded: (host: string) => Promise<boolean>;
  /** Runs `restic unlock`, which removes the locks of dead processes with its own host name. It must skip these hosts. */
  readonly unlock: (othersHosts: ReadonlySet<string>) => Promise<unknown>;
}

/** Runs a restic command that takes a lock. If it finds a stale one, that is removed and the command runs again. */
export async function retryLocked<T>(
  session: Writer,
  { hasEnded, unlock }: LockChecks,
  work: () => Promise<T>,
): Promise<T> {
  const { repository } = session;
  const seen = new Set<unknown>();
  for (;;) {
    try {
      return await work();
    } catch (error) {
      if (!isFailure(error) || error.code !== "backup/locked" || seen.has(error.details["lock"])) throw error;
      const { host, lock, hours = 0, minutes = 0 } = error.details;
      seen.add(lock);
      const { own, others } = await readWriters(session);
      const isOwn = own.has(String(host)) && !others.has(String(host));
      const isExpired = Number(hours) * 60 + Number(minutes) >= EXPIRY_MINUTES;
      if (isExpired || (isOwn && (await hasEnded(String(host))))) {
        for (const id of await listIds(repository, "locks"))
          if (id.startsWith(String(lock)))
            await repository.storage.remove(`${repositoryFolder(repository.castle)}/locks/${id}`);
      } else await unlock(others);
    }
  }
}
