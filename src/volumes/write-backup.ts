import { type BackupDraft, sealBackup } from "../backup/archive.ts";
import type { BackupVolumes } from "../backup/contents.ts";
import { backupFileName } from "../backup/file-name.ts";
import { keepsAll, planRetention, type Retention } from "../backup/retention.ts";
import type { BackupStorage } from "../backup/storage/storage.ts";
import { formatSidecars, readBackups, removeBackup, storeVerified } from "../backup/stored-backups.ts";
import { CastleError } from "../errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../errors/failure.ts";
import { type Report, runStep } from "../journal/step.ts";
import type { KubernetesApi } from "../kubernetes/api.ts";
import { formatBytes } from "../support/format.ts";
import { abortAfter } from "../support/abort-after.ts";
import { lockDisks } from "./backup-lock.ts";
import { listForeignVolumes } from "./foreign.ts";
import { findUnusedSnapshots, pruneSnapshots, type RepositorySession } from "./repository-upkeep.ts";
import { damagedRepositoryError, listIds, type VolumeRepository } from "./repository.ts";
import { snapshotVolumes } from "./snapshot-volumes.ts";
import type { Origin } from "../backup/origin.ts";
import { createSnapshotApi } from "../backup/snapshot/objects.ts";
import { EtcdHistory } from "../backup/snapshot/history.ts";
import { extractDatabase } from "../backup/snapshot/integrity.ts";
import type { Secret } from "../support/secret.ts";

interface BackupTarget {
  readonly storage: BackupStorage;
  readonly retention: Retention;
  /** The age recipients that the file is encrypted for, separated by spaces. */
  readonly recipient: string;
  /** As in `Origin`. */
  readonly hypervisor: string;
  readonly cluster?: Cluster | undefined;
  readonly report: Report;
  readonly now: () => Date;
  readonly signal: AbortSignal;
}

interface Cluster {
  readonly api: KubernetesApi;
  /** The nodes with a data disk. */
  readonly nodes: readonly string[];
  /** Undefined if there are none. */
  readonly repository?: VolumeRepository | undefined;
}

export interface WrittenBackup {
  readonly name: string;
  /** As in `BackupLocation`. */
  readonly fileKey: Secret | undefined;
  readonly bytes: number;
  readonly volumes: BackupVolumes | undefined;
  /** Names of the older backups that were deleted by the retention rules. */
  readonly removed: readonly string[];
}

/**
 * Backs up the volumes, then writes the backup's file: only with that does the backup exist. Then the retention rules
 * delete older backups. The caller reports `volumes.missing`.
 * @throws CastleError backup/…
 */
export async function writeBackup(target: BackupTarget, draft: BackupDraft): Promise<WrittenBackup> {
  const { cluster, signal } = target;
  const name = backupFileName({ castle: draft.manifest.castle, taken: new Date(draft.manifest.taken) });
  const foreign = await findForeign(target, draft);
  if (cluster?.repository === undefined) {
    return commit(
      target,
      draft,
      name,
      foreign.length === 0 ? undefined : { held: [], missing: [], disks: [], foreign },
    );
  }
  const { api, nodes, repository } = cluster;
  const locked = await lockDisks(api, nodes, signal);
  try {
    const session = { api, repository, disks: locked.disks, signal };
    const { volumes } = await backUpVolumes(target.report, session, name, locked.unreachable);
    const written = await commit(target, draft, name, { ...volumes, foreign });
    await pruneRepository(target, session, draft.manifest.cluster);
    return written;
  } finally {
    locked.release();
  }
}

/** A cluster without quorum can be backed up, although its API does not respond. */
const FOREIGN_TIMEOUT_MS = 5_000;

async function findForeign(
  { cluster, report, signal }: BackupTarget,
  { snapshot }: BackupDraft,
): Promise<BackupVolumes["foreign"]> {
  if (cluster === undefined) return [];
  try {
    const found = await listForeignVolumes(cluster.api, abortAfter(signal, FOREIGN_TIMEOUT_MS));
    return found.map(({ claim, storageClass }) => ({ claim, storageClass }));
  } catch (error) {
    if (!(error instanceof CastleError) || signal.aborted) throw error;
    const recorded = await listForeignInSnapshot(snapshot, signal);
    if (recorded !== undefined) return recorded;
    report({
      type: "warning",
      message:
        "The Kubernetes API failed to list the volumes of other storage classes; the backup includes none of them",
    });
    return [];
  }
}

/** The volumes of other storage classes in an etcd snapshot; undefined if they cannot be read there. */
export async function listForeignInSnapshot(
  snapshot: Buffer,
  signal: AbortSignal,
): Promise<BackupVolumes["foreign"] | undefined> {
  try {
    const api = createSnapshotApi(new EtcdHistory(extractDatabase(snapshot, "the backup")).keysAt());
    return (await listForeignVolumes(api, signal)).map(({ claim, storageClass }) => ({
      claim,
      storageClass,
    }));
  } catch (error) {
    return ignoreFailure(error);
  }
}

function backUpVolumes(
  report: Report,
  session: RepositorySession,
  backup: string,
  unreachable: Readonly<BackupVolumes["missing"]>,
) {
  const id = "backup-volumes";
  const onProgress = (message: string) => report({ type: "progress", id, message });
  return runStep(report, { id, title: "Volumes backed up" }, async () => {
    const { held, missing } = await snapshotVolumes({ ...session, backup, unreachable, onProgress, report });
    const stored = await listIds(session.repository, "snapshots");
    const lost = held.find(({ snapshot }) => !stored.includes(snapshot));
    if (lost !== undefined)
      throw damagedRepositoryError(session.repository, `it lacks the new snapshot of ${lost.claim}`);
    const complete = session.disks.filter(({ node }) => missing.every((one) => one.node !== node));
    const disks = complete.map(({ disk }) => disk);
    return {
      volumes: { held, missing, disks, restored: complete.flatMap(({ restored }) => restored) },
      detail: summarizeVolumes({ held, missing }),
      incomplete: missing.length > 0,
    };
  });
}

/** "2 volumes (1.5 GiB)" */
export function summarizeVolumes({ held, missing }: Pick<BackupVolumes, "held" | "missing">): string {
  const size = formatBytes(held.reduce((sum, { bytes }) => sum + bytes, 0));
  return `${held.length} volume${held.length === 1 ? "" : "s"} (${size}${missing.length === 0 ? "" : ", incomplete"})`;
}

export function describeMissing({ node, claim, reason }: BackupVolumes["missing"][number]): string {
  return `${claim ?? "the volumes"} on ${node}: ${reason}`;
}

async function commit(
  target: BackupTarget,
  draft: BackupDraft,
  name: string,
  volumes: BackupVolumes | undefined,
): Promise<WrittenBackup> {
  const { storage, report, recipient, hypervisor } = target;
  const origin = { cluster: draft.manifest.cluster, hypervisor };
  let fileKey: Secret | undefined;
  const { bytes } = await runStep(
    report,
    { id: "keep", title: `Backup stored in ${storage.description}` },
    async () => {
      const sealed = await sealBackup(
        { ...draft, manifest: { ...draft.manifest, volumes } },
        recipient,
        (key) => (fileKey = key),
      );
      for (const [file, content] of formatSidecars(name, origin, volumes))
        await storeVerified(storage, file, content);
      await storeVerified(storage, name, sealed);
      return { bytes: sealed.byteLength, detail: name };
    },
  );
  return {
    name,
    fileKey,
    bytes,
    volumes,
    removed: await applyRetention(target, draft.manifest.castle, origin, name),
  };
}

/** @param written stays, even if another clock has dated a backup later */
async function applyRetention(
  { report, storage, retention, now }: BackupTarget,
  castle: string,
  writer: Origin,
  written: string,
): Promise<readonly string[]> {
  const { removed, lastCopies, unjudged } = planRetention(
    await readBackups(storage, castle),
    writer,
    retention,
    now(),
  );
  const names = removed.filter((name) => name !== written);
  for (const { name, claims } of lastCopies) {
    report({
      type: "warning",
      message: `${name} has expired but is kept: no newer backup has read ${claims.join(", ")} from the same disk`,
      hint: `delete that file in ${storage.description} when you no longer need its data`,
    });
  }
  if (unjudged.length > 0 && !keepsAll(retention)) {
    report({
      type: "warning",
      message: `Retention skips ${unjudged.length} of the backups in ${storage.description}, such as ${unjudged[0]?.name}: they are from another cluster or hypervisor, of unknown origin, or dated in the future`,
      hint: "castle backups shows their origin",
    });
  }
  if (names.length === 0) return names;
  await runStep(report, { id: "retention", title: "Older backups deleted" }, async () => {
    for (const name of names) await removeBackup(storage, name);
    return { detail: `${names.length}` };
  });
  return names;
}

/** The backup exists by now, so a failure is only a warning. */
async function pruneRepository(
  { report, retention, hypervisor, now }: BackupTarget,
  session: RepositorySession,
  cluster: string,
): Promise<void> {
  const node = session.disks[0]?.node;
  if (node === undefined || keepsAll(retention)) return;
  await runStep(report, { id: "prune-volumes", title: "Unused volume snapshots deleted" }, async () => {
    try {
      const unused = await findUnusedSnapshots(session, node, { cluster, hypervisor }, now());
      await pruneSnapshots(session, node, unused);
      return { detail: `${unused.length}` };
    } catch (error) {
      if (!isFailure(error)) throw error;
      const { message, hint } = error;
      report({ type: "warning", message, ...(hint === undefined ? {} : { hint }) });
      return { detail: "left for the next backup", incomplete: true };
    }
  });
}
