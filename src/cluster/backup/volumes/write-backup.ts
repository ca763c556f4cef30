import {
  applyRetention,
  readRetentionPlan,
  type RetentionRun,
  warnOfKept,
} from "../files/apply-retention.ts";
import { type BackupDraft, sealBackup } from "../files/archive.ts";
import { awaitFormerCopies } from "../files/awaited-copies.ts";
import type { BackupVolumes } from "../../../formats/backup/contents.ts";
import { type DataLoss, listCopies, listLosses } from "../files/copies.ts";
import { backupFileName } from "../../../formats/backup/file-name.ts";
import type { Origin } from "../../../formats/backup/origin.ts";
import { keepsAll } from "../files/retention.ts";
import { formatSidecars } from "../../../formats/backup/sidecars.ts";
import { readBackups, readFileless, storeVerified } from "../files/stored-backups.ts";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { type Report, runStep } from "../../../support/journal/step.ts";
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

export interface BackupTarget extends Omit<RetentionRun, "castle" | "writer"> {
  /** The age recipients that the file is encrypted for, separated by spaces. */
  readonly recipient: string;
  /** Opens backups that were renamed. */
  readonly identity?: Secret | undefined;
  /** As in `Origin`. */
  readonly hypervisor: string;
  /** From `dateBackup`. */
  readonly correctDates?: (report: Report) => Promise<string | undefined>;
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

export interface WrittenBackup {
  readonly name: string;
  /** As in `BackupLocation`. */
  readonly fileKey: Secret | undefined;
  readonly bytes: number;
  readonly volumes: BackupVolumes | undefined;
  /** Names of the older backups that were deleted by the retention rules. */
  readonly removed: readonly string[];
  /** The IDs of their snapshots that are not kept. */
  readonly expired: readonly string[];
  /** The claims that have lost most of their data. Each was reported as a warning. */
  readonly losses: readonly DataLoss[];
}

/**
 * Backs up the volumes, then writes the backup's file: only with that does the backup exist. Then the retention rules
 * delete older backups. The caller reports `volumes.missing`.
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
    return commit(target, described, name, isListed ? volumes : undefined);
  }
  const { api, nodes, selection } = cluster;
  const repository = await cluster.openRepository();
  const locked = await lockDisks(api, nodes, signal);
  const writer = { cluster: draft.manifest.cluster, hypervisor: target.hypervisor };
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
    const written = await commit(target, described, name, { ...volumes, ...surveyed });
    if (node === undefined) return written;
    await pruneRepository(target, session, node, written.expired);
    if (cluster.rereads === true) await rereadData(session, node, target);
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

async function commit(
  target: BackupTarget,
  draft: BackupDraft,
  name: string,
  volumes: BackupVolumes | undefined,
): Promise<WrittenBackup> {
  const { storage, report, recipient, hypervisor } = target;
  const origin = { cluster: draft.manifest.cluster, hypervisor };
  const isPinned = volumes?.save?.isReplaced === true && volumes.held.length > 0;
  const { castle, taken } = draft.manifest;
  const lastUnchecked = await target.correctDates?.(report);
  if (volumes !== undefined)
    await awaitFormerCopies({ storage, castle }, { name, taken: new Date(taken), origin, volumes });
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
      for (const [file, content] of formatSidecars(name, { ...origin, lastUnchecked, isPinned }, volumes))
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
    ...(await expireBackups(target, castle, origin, name)),
  };
}

/** @param written stays, even if another clock has dated a backup later */
async function expireBackups(target: BackupTarget, castle: string, writer: Origin, written: string) {
  const { report, storage } = target;
  const run = { ...target, castle, writer };
  const backups = await readBackups(storage, castle);
  const losses = listLosses(await listCopies(storage, castle, backups), written);
  for (const { message, hint } of losses) report({ type: "warning", message, hint });
  const planned = await readRetentionPlan(run, backups);
  const plan = { ...planned, removed: planned.removed.filter((name) => name !== written) };
  const { removed, expired } = plan;
  warnOfKept(run, plan, await readFileless(storage, castle));
  if (removed.length === 0) await applyRetention(run, plan);
  else
    await runStep(report, { id: "retention", title: "Older backups deleted" }, async () => {
      await applyRetention(run, plan);
      return { detail: `${removed.length}` };
    });
  return { removed, expired, losses };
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
