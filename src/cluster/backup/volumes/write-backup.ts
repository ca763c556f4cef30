import { once } from "es-toolkit";
import type { BackupDraft } from "../files/archive.ts";
import type { BackupVolumes } from "../../../formats/backup/contents.ts";
import { backupFileName } from "../../../formats/backup/file-name.ts";
import type { InspectRepository } from "../files/apply-retention.ts";
import { keepsAll } from "../files/retention.ts";
import { type StoreRun, storeBackup, type WrittenBackup } from "../files/store-backup.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { Namespaces } from "../../../clients/kubernetes/model/core.ts";
import { find } from "../../../clients/kubernetes/model/read.ts";
import { createObject } from "../../../clients/kubernetes/model/write.ts";
import type { VolumeSelection } from "../../../spec/castle.ts";
import { formatBytes } from "../../../support/format.ts";
import type { Secret } from "../../../support/secret.ts";
import { readTwice } from "../save/read-twice.ts";
import type { SaveRequest } from "../save/save-request.ts";
import { type LockedDisks, lockDisks } from "./backup-lock.ts";
import { withBackupLease } from "./claims/lease.ts";
import type { ClaimPlan } from "./claims/snapshot-claims.ts";
import { type BackupSurvey, NO_CLAIMS, surveyBackup } from "./claims/survey-backup.ts";
import { TemporaryPods } from "./claims/temporary-pods.ts";
import { listBackupHolds, releaseHolds } from "./holds.ts";
import { STORAGE_CLASS, STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";
import type { TemporaryMover } from "../../volumes/mover.ts";
import { damagedRepositoryError, listIds, type VolumeRepository } from "./repository.ts";
import {
  findUnusedSnapshots,
  prepareRepository,
  pruneSnapshots,
  type RepositorySession,
} from "./repository-upkeep.ts";
import { rereadData } from "./reread.ts";
import { runRestic } from "./restic.ts";
import { whileWriting } from "./restic-locks.ts";
import { isExcluded } from "./selection.ts";
import { snapshotVolumes } from "./snapshot-volumes.ts";
import type { SnapshotRun } from "./take-snapshot.ts";
import { NAMESPACE_OBJECT } from "../../volumes/storage-class.ts";

export interface BackupTarget extends StoreRun {
  /** Opens backups that were renamed. */
  readonly identity?: Secret | undefined;
  readonly cluster?: Cluster | undefined;
  readonly save?: SaveRequest | undefined;
  readonly signal: AbortSignal;
}

interface Cluster {
  readonly api: KubernetesApi;
  /** The nodes with a data disk. */
  readonly nodes: readonly string[];
  readonly selection?: VolumeSelection | undefined;
  /** Called only if there are data disks or claims to copy. */
  readonly openRepository: () => Promise<VolumeRepository>;
  /** Also checks a part of the data that is stored already. */
  readonly rereads?: boolean;
}

/**
 * Backs up the volumes, and then stores the backup. The caller reports `volumes.missing`.
 * @throws CastleError backup/…
 */
export async function writeBackup(target: BackupTarget, draft: BackupDraft): Promise<WrittenBackup> {
  const { cluster, save, signal } = target;
  const name = backupFileName({ castle: draft.manifest.castle, taken: new Date(draft.manifest.taken) });
  const survey = cluster && (await surveyBackup({ ...target, ...cluster }, draft.snapshot));
  const { foreign = [], plan = NO_CLAIMS } = survey ?? {};
  const described = { ...draft, manifest: { ...draft.manifest, claims: survey?.saved } };
  const surveyed = { foreign, ...(survey?.responds === false && { withoutApi: true }) };
  const usesPods = save !== undefined || plan.files.length + plan.databases.length > 0;
  if (cluster === undefined || (cluster.nodes.length === 0 && !usesPods)) {
    const volumes = { held: [], missing: plan.missing, disks: [], ...surveyed };
    const isListed = survey?.isUnknown === true || foreign.length + plan.missing.length > 0;
    return storeBackup(target, { name, draft: described, volumes: isListed ? volumes : undefined });
  }
  const { api, nodes, selection } = cluster;
  const repository = await cluster.openRepository();
  const locked = await lockDisks(api, nodes, signal);
  const writer = target.lineage.id;
  const pods = new TemporaryPods({ api, signal }, "backup");
  const write = () => whileWriting({ repository, writer }, writeAll);
  const writeAll = async () => {
    const { node, via } = await chooseMover(locked, pods, usesPods ? (survey?.nodes ?? []) : []);
    const session = { api, repository, writer, disks: locked.disks, via, signal };
    const leftovers = survey?.responds === true ? await listBackupHolds(api, signal) : [];
    if (usesPods && node !== undefined) await prepareRepository(session, node);
    const skips = (claim: string) =>
      plan.names.includes(claim) || isExcluded({ claim, storageClass: STORAGE_CLASS }, selection);
    const run = {
      ...session,
      backup: name,
      unreachable: locked.unreachable,
      report: target.report,
      skips,
      leftovers,
    };
    const copying = save
      ? saveVolumes(run, pods, save, survey?.included ?? [])
      : backUpVolumes(run, plan, pods);
    const { volumes } = await copying.catch(async (error: unknown) => {
      await releaseHolds(api, leftovers, signal);
      throw error;
    });
    await releaseHolds(api, leftovers, signal);
    const backup = { name, draft: described, volumes: { ...volumes, ...surveyed } };
    if (node === undefined) return storeBackup(target, backup);
    // Damage that only the reread finds must also stop the deletion of older backups.
    const reread = once(
      async () => void (cluster.rereads === true && (await rereadData(session, node, target))),
    );
    const inspect: InspectRepository = async (args) => {
      if (args[0] === "check") await reread();
      return runRestic(api, { repository, node, via, args, discardsOutput: true, signal });
    };
    const written = await storeBackup(target, { ...backup, inspect });
    await pruneRepository(target, session, node, written.expired);
    await reread();
    return written;
  };
  try {
    // The locks of the data disks exclude other backups too, and need no write to etcd, which may be full.
    if (!usesPods) return await (locked.disks.length === 0 ? write() : pods.during(write));
    if ((await find(api, Namespaces, { name: STORAGE_NAMESPACE, signal })) === undefined)
      await createObject(api, Namespaces, NAMESPACE_OBJECT, signal);
    return await withBackupLease(api, signal, () => pods.during(write));
  } finally {
    locked.release();
  }
}

/** The mover for work on the repository itself. If none starts, each claim fails with that reason, and etcd is still backed up. */
async function chooseMover(
  { disks }: LockedDisks,
  pods: TemporaryPods,
  nodes: readonly string[],
): Promise<{ readonly node?: string | undefined; readonly via?: TemporaryMover }> {
  if (disks.length > 0) return { node: disks[0]?.node };
  for (const node of nodes) {
    const pod = await pods.provideMover(node).catch(ignoreFailure);
    if (pod !== undefined) return { node, via: { pod } };
  }
  return {};
}

function backUpVolumes(session: Omit<SnapshotRun, "onProgress">, plan: ClaimPlan, pods: TemporaryPods) {
  const [id, { report }] = ["backup-volumes", session];
  const run = { ...session, onProgress: (message: string) => report({ type: "progress", id, message }) };
  return runStep(report, { id, title: "Volumes backed up" }, async () => {
    const { folders, claims } = await snapshotVolumes(run, pods, plan);
    const held = [...folders.held, ...claims.held].toSorted((one, other) =>
      one.claim.localeCompare(other.claim),
    );
    const missing = [...folders.missing, ...claims.missing];
    const stored = await listIds(session.repository, "snapshots");
    const lost = held.find(({ snapshot }) => !stored.includes(snapshot));
    if (lost !== undefined)
      throw damagedRepositoryError(session.repository, `it lacks the new snapshot of ${lost.claim}`);
    const complete = session.disks.filter(({ node }) => folders.missing.every((one) => one.node !== node));
    const disks = [...complete, ...claims.held].map(({ disk }) => disk);
    const restored = complete.flatMap((disk) => disk.restored);
    return {
      volumes: { held, missing, disks, restored },
      detail: summarizeVolumes({ held, missing }),
      incomplete: missing.length > 0,
    };
  });
}

/** Lists the other claims as missing, so that their earlier snapshots stay the ones to keep and to restore. */
async function saveVolumes(
  session: Omit<SnapshotRun, "onProgress">,
  pods: TemporaryPods,
  request: SaveRequest,
  included: NonNullable<BackupSurvey["included"]>,
) {
  const { command, isReplaced } = request;
  const held = [...(await readTwice(session, pods, request))];
  const missing = included
    .filter(({ claim }) => held.every((one) => one.claim !== claim))
    .map((one) => ({ ...one, reason: `${command} has saved only the data that it was about to destroy` }));
  const disks = held.flatMap(({ disk, source }) => (source === undefined ? [] : disk));
  return { volumes: { held, missing, disks, save: { command, isReplaced } } };
}

/** "2 volumes (1.5 GiB)" */
export function summarizeVolumes({ held, missing }: Pick<BackupVolumes, "held" | "missing">): string {
  const size = formatBytes(held.reduce((sum, { bytes }) => sum + bytes, 0));
  return `${held.length} volume${held.length === 1 ? "" : "s"} (${size}${missing.length === 0 ? "" : ", incomplete"})`;
}

export function describeMissing({ node, claim, reason }: BackupVolumes["missing"][number]): string {
  return `${claim ?? "the volumes"}${node === "" ? "" : ` on ${node}`}: ${reason}`;
}

/** Names all volumes before any reason, because an alert has room only for the start. */
export function describeIncomplete(name: string, { missing }: Pick<BackupVolumes, "missing">): string {
  const names = missing.map(({ claim, node }) => claim ?? `the volumes on ${node}`);
  const details = missing.map(describeMissing).join("; ");
  return `${name} lacks ${missing.length > 1 ? `${names.join(", ")}. ` : ""}${details}`;
}

/** The backup exists by now, so a failure is only a warning. */
async function pruneRepository(
  { report, retention, identity, now }: BackupTarget,
  session: RepositorySession,
  node: string,
  expired: readonly string[],
): Promise<void> {
  if (keepsAll(retention)) return;
  const { api, repository, via, signal } = session;
  const list = () => runRestic(api, { repository, node, via, args: ["snapshots", "--no-lock"], signal });
  await runStep(report, { id: "prune-volumes", title: "Unused volume snapshots deleted" }, async () => {
    try {
      const unused = await findUnusedSnapshots({
        ...session,
        list,
        expired,
        identity,
        holdsBackupLock: true,
        now: now(),
      });
      await pruneSnapshots(session, node, unused);
      return { detail: `${unused.length}` };
    } catch (error) {
      if (!isFailure(error)) throw error;
      report({ type: "warning", message: error.message, hint: error.hint });
      return { detail: "left for the next backup", incomplete: true };
    }
  });
}
