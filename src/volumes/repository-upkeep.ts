import { z } from "zod";
import { parseBackupName } from "../backup/file-name.ts";
import { isSameOrigin, type Origin } from "../backup/origin.ts";
import { readBackups } from "../backup/stored-backups.ts";
import { ignoreFailure, isFailure } from "../errors/failure.ts";
import type { KubernetesApi } from "../kubernetes/api.ts";
import type { LockedDisks } from "./backup-lock.ts";
import { MOVER } from "./layout.ts";
import { listMovers, type TemporaryMover } from "./mover.ts";
import {
  damagedRepositoryError,
  describeRepository,
  isInitialized,
  listIds,
  type VolumeRepository,
} from "./repository.ts";
import { type ResticCommand, runRestic } from "./restic.ts";
import { removePartialUploads } from "./restic-folder.ts";

/** A repository that no other backup is using. */
export interface RepositorySession {
  readonly api: KubernetesApi;
  readonly repository: VolumeRepository;
  readonly disks: LockedDisks["disks"];
  /** Without data disks, the mover that works on the repository. */
  readonly via?: TemporaryMover | undefined;
  readonly signal: AbortSignal;
}

/** Followed by the name of the backup's file. */
export const BACKUP_TAG = "backup=";

/** Runs a restic command that takes a lock. If it finds one, stale locks are removed and it runs again. */
export async function runLocking(
  session: RepositorySession,
  command: Omit<ResticCommand, "repository" | "signal">,
): Promise<readonly unknown[]> {
  const { api, repository, via, signal } = session;
  const seen = new Set<unknown>();
  for (;;) {
    try {
      return await runRestic(api, { via, ...command, repository, signal });
    } catch (error) {
      if (!isFailure(error) || error.code !== "backup/locked" || seen.has(error.details["lock"])) throw error;
      seen.add(error.details["lock"]);
      await removeIfStale(session, String(error.details["host"]), String(error.details["lock"]));
    }
  }
}

/** restic removes a recent lock only on the host that took it, and a mover that is replaced gets another name. */
async function removeIfStale(
  { api, repository, disks, via, signal }: RepositorySession,
  host: string,
  lock: string,
): Promise<void> {
  if (host.startsWith(`${MOVER}-`) && (await listMovers(api, signal)).every(({ pod }) => pod !== host)) {
    for (const id of await listIds(repository, "locks"))
      if (id.startsWith(lock)) await repository.storage.remove(`${repository.castle}.volumes/locks/${id}`);
  } else {
    for (const { node } of via === undefined ? disks : [{ node: via.pod }])
      await runRestic(api, { repository, node, via, args: ["unlock"], signal }).catch(ignoreFailure);
  }
}

/** Creates the repository on first use, and removes what a killed backup left in it. */
export async function prepareRepository(
  { api, repository, via, signal }: RepositorySession,
  node: string,
): Promise<void> {
  const { storage, castle } = repository;
  if ("folder" in storage.location) await removePartialUploads(describeRepository(repository));
  if (await isInitialized(repository)) return;
  const contents = await Promise.all([listIds(repository, "snapshots"), listIds(repository, "index")]);
  if (contents.flat().length > 0) throw damagedRepositoryError(repository, "its config file is missing");
  // An interrupted `init` leaves an unused key, which makes the next `init` fail.
  for (const id of await listIds(repository, "keys")) await storage.remove(`${castle}.volumes/keys/${id}`);
  await runRestic(api, { repository, node, via, args: ["init"], signal });
}

const snapshotsShape = z.array(z.object({ id: z.string(), tags: z.array(z.string()).default([]) }));
/** The IDs are part of a URL. */
const FORGET_BATCH = 200;
/** Another cluster takes its snapshots before it writes the file of their backup. */
const LONGEST_BACKUP_MS = 7 * 24 * 60 * 60 * 1000;

/** The snapshots of backups that were deleted or never finished. Snapshots that castle did not take are left out. */
export async function findUnusedSnapshots(
  { api, repository, via, signal }: RepositorySession,
  node: string,
  writer: Origin,
  now: Date,
): Promise<readonly string[]> {
  const backups = await readBackups(repository.storage, repository.castle);
  const used = new Set(backups.flatMap(({ volumes }) => volumes?.held ?? []).map(({ snapshot }) => snapshot));
  if ((await listIds(repository, "snapshots")).every((id) => used.has(id))) return [];
  const [listed] = await runRestic(api, { repository, node, via, args: ["snapshots", "--no-lock"], signal });
  // The tag decides, because the list next to a backup may be missing.
  const existing = new Set(backups.map(({ name }) => `${BACKUP_TAG}${name}`));
  const isShared = backups.some(({ origin }) => !isSameOrigin(origin, writer));
  const isGone = (tag: string) => {
    const { castle, taken = now } = parseBackupName(tag.slice(BACKUP_TAG.length)) ?? {};
    const mayBeRunning = isShared && now.getTime() - taken.getTime() < LONGEST_BACKUP_MS;
    return tag.startsWith(BACKUP_TAG) && castle === repository.castle && !existing.has(tag) && !mayBeRunning;
  };
  return snapshotsShape
    .parse(listed)
    .flatMap(({ id, tags }) => (!used.has(id) && tags.some(isGone) ? id : []));
}

/** Deletes the snapshots, and the data that no other snapshot needs. */
export async function pruneSnapshots(
  session: RepositorySession,
  node: string,
  ids: readonly string[],
): Promise<void> {
  for (let start = 0; start < ids.length; start += FORGET_BATCH) {
    await runLocking(session, {
      node,
      args: ["forget", "--prune", "--quiet", ...ids.slice(start, start + FORGET_BATCH)],
    });
  }
}
