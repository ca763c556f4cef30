import pMap from "p-map";
import { z } from "zod";
import { parseBackupName } from "../../../formats/backup/file-name.ts";
import { listNeededSnapshots } from "../files/needed-snapshots.ts";
import { readBackups } from "../files/stored-backups.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import type { Secret } from "../../../support/secret.ts";
import type { LockedDisks } from "./backup-lock.ts";
import { listMovers, type TemporaryMover } from "../../volumes/mover.ts";
import {
  damagedRepositoryError,
  describeRepository,
  isInitialized,
  listIds,
  type VolumeRepository,
} from "./repository.ts";
import { type ResticCommand, runRestic } from "./restic.ts";
import { removePartialUploads } from "./restic-folder.ts";
import { LONGEST_BACKUP_MS, readWriters, recordHost, retryLocked, type Writer } from "./restic-locks.ts";
import { repositoryFolder, parseBackupTag } from "../../../formats/backup/repository.ts";

/** A repository that no other backup of this cluster is using. */
export interface RepositorySession extends Writer {
  readonly api: KubernetesApi;
  readonly repository: VolumeRepository;
  readonly disks: LockedDisks["disks"];
  /** Without data disks, the mover that works on the repository. */
  readonly via?: TemporaryMover | undefined;
  readonly signal: AbortSignal;
}

/** Runs a restic command that takes a lock, and removes this cluster's stale locks that are in its way. */
export async function runLocking(
  session: RepositorySession,
  command: Omit<ResticCommand, "repository" | "signal">,
): Promise<readonly unknown[]> {
  const { api, repository, disks, signal } = session;
  const via = command.via ?? session.via;
  const movers = await listMovers(api, signal);
  const findHost = (node: string) => via?.pod ?? movers.find((one) => one.node === node && one.ready)?.pod;
  const host = findHost(command.node);
  if (host !== undefined) await recordHost(session, host);
  // restic removes a recent lock only on the host that took it, and a mover that is replaced gets another name.
  const hasEnded = async (name: string) => movers.every(({ pod }) => pod !== name);
  const unlock = async (skipped: ReadonlySet<string>) => {
    const own = movers.filter(({ pod }) => !skipped.has(pod));
    for (const { node } of disks.filter((disk) => own.some(({ node }) => node === disk.node)))
      await runRestic(api, { repository, node, args: ["unlock"], signal }).catch(ignoreFailure);
    if (via !== undefined)
      await runRestic(api, {
        repository,
        node: command.node,
        via: { pod: via.pod },
        args: ["unlock"],
        signal,
      }).catch(ignoreFailure);
  };
  return retryLocked(session, { hasEnded, unlock }, () =>
    runRestic(api, { ...command, via, repository, signal }),
  );
}

/** Removes the partial files of an interrupted backup. No backup may be running. */
export async function removeLeftovers(repository: VolumeRepository): Promise<void> {
  const { storage, castle } = repository;
  if ("folder" in storage.location) return removePartialUploads(describeRepository(repository));
  // A restic that could not remove them has left its lock too.
  if ("s3" in storage.location || (await listIds(repository, "locks")).length === 0) return;
  const folders = Array.from({ length: 256 }, (_, index) => `data/${index.toString(16).padStart(2, "0")}`);
  await pMap(
    ["index", "snapshots", ...folders],
    async (folder) => {
      for (const { name } of await storage.list(`${repositoryFolder(castle)}/${folder}`))
        if (name.includes("-restic-temp-"))
          await storage.remove(`${repositoryFolder(castle)}/${folder}/${name}`);
    },
    { concurrency: 16 },
  );
}

/** Creates the repository on first use, and removes what a killed backup left in it. */
export async function prepareRepository(
  { api, repository, via, signal, writer }: RepositorySession,
  node: string,
): Promise<void> {
  const { storage, castle } = repository;
  const { isOtherRunning } = await readWriters({ repository, writer });
  if (!isOtherRunning) await removeLeftovers(repository);
  if (await isInitialized(repository)) return;
  const contents = await Promise.all([listIds(repository, "snapshots"), listIds(repository, "index")]);
  if (contents.flat().length > 0) throw damagedRepositoryError(repository, "its config file is missing");
  // An interrupted `init` leaves an unused key, which makes the next `init` fail.
  for (const id of await listIds(repository, "keys"))
    await storage.remove(`${repositoryFolder(castle)}/keys/${id}`);
  await runRestic(api, { repository, node, via, args: ["init"], signal });
}

const snapshotsShape = z.array(z.object({ id: z.string(), tags: z.array(z.string()).default([]) }));
/** The IDs are part of a URL. */
const FORGET_BATCH = 200;

interface SnapshotSearch extends Writer {
  /** Runs `restic snapshots`. */
  readonly list: () => Promise<readonly unknown[]>;
  /** Those of the backups that retention has just deleted. */
  readonly expired: readonly string[];
  /** Without it, a backup of this cluster may be running too. */
  readonly holdsBackupLock: boolean;
  readonly identity: Secret | undefined;
  readonly now: Date;
}

/** The snapshots of backups that were deleted or never finished. Snapshots that castle did not take are left out. */
export async function findUnusedSnapshots(search: SnapshotSearch): Promise<readonly string[]> {
  const { repository, writer, expired, holdsBackupLock, now } = search;
  // The order of these reads matters: a backup that ends in between is either seen as running, or has written its list.
  const ids = await listIds(repository, "snapshots");
  const { isRunning, isOtherRunning } = await readWriters(search);
  const needed = await listNeededSnapshots(repository, search.identity);
  const unlisted = new Set(ids.filter((id) => !needed.has(id)));
  if (unlisted.size === 0) return [];
  const backups = await readBackups(repository.storage, repository.castle, 0);
  const isShared = isOtherRunning || backups.some(({ origin }) => origin?.lineage !== writer);
  const [names, dropped] = [new Set(backups.map(({ name }) => name)), new Set(expired)];
  const isGone = (id: string, tag: string) => {
    const { backup: file = "", isFormer = false } = parseBackupTag(tag) ?? {};
    const { castle, taken = now } = parseBackupName(file) ?? {};
    // The tag counts too, because the list next to a backup may be missing.
    if (castle !== repository.castle || names.has(file)) return false;
    if (dropped.has(id) || now.getTime() - taken.getTime() >= LONGEST_BACKUP_MS) return true;
    const isOwnOver = backups.some((one) => one.taken > taken) || (!isRunning && !isFormer);
    return !isShared && (holdsBackupLock || isOwnOver);
  };
  return snapshotsShape
    .parse((await search.list())[0])
    .flatMap(({ id, tags }) => (unlisted.has(id) && tags.some((tag) => isGone(id, tag)) ? id : []));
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
