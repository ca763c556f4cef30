import type { HeldVolume } from "../../backup/contents.ts";
import { readBackups } from "../../backup/stored-backups.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { isFailure } from "../../errors/failure.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { mapLimit } from "../../support/map-limit.ts";
import type { HookGroup } from "../backup-hooks.ts";
import { findFolder, isOnDataDisk } from "../foreign.ts";
import { listRecoveries } from "../holds.ts";
import { formatClaim, volumePath } from "../layout.ts";
import { parseHeldClaim } from "../restore-plan.ts";
import { isFileShare, type SurveyedClaim } from "../selection.ts";
import {
  explainMissing,
  listGroups,
  type SnapshotRun,
  type Snapshots,
  snapshotBetweenHooks,
  takeSnapshot,
  withGroupStopped,
} from "../snapshot-volumes.ts";
import { type Database, listDatabases, takeBaseBackup } from "./base-backup.ts";
import { findRestoredSnapshot, identifyData } from "./checked-mark.ts";
import { asUser, findShareUser, type Mounted, mountClaim, whileResponding } from "./mounts.ts";
import type { TemporaryPods } from "./temporary-pods.ts";
import { inspectContent, measureOwnFiles, RESERVED } from "./volume-content.ts";
/** The selected claims that are read through temporary movers. */
export interface ClaimPlan {
  readonly files: readonly SurveyedClaim[];
  readonly databases: readonly Database[];
  /** Those that wait for their data. */
  readonly missing: Snapshots["missing"];
  /** The names of all of these. */
  readonly names: readonly string[];
}

export async function planClaims(
  api: KubernetesApi,
  claims: readonly SurveyedClaim[],
  signal: AbortSignal,
): Promise<ClaimPlan> {
  const missing = (await listRecoveries(api, signal)).map(({ claim, recovery }) => ({
    claim: formatClaim(claim),
    node: recovery.saved.node ?? "",
    storageClass: recovery.saved.claim.spec.storageClassName ?? "",
    reason: "it is waiting to be restored; castle up continues that",
  }));
  const selected = claims.filter(
    ({ choice, claim }) => choice === "included" && missing.every((one) => one.claim !== claim),
  );
  const databases = await listDatabases(api, selected, signal);
  const covered = databases.flatMap((database) => database.claims);
  const files = selected.filter((one) => !isOnDataDisk(one) && !covered.includes(one));
  return { files, databases, missing, names: [...files, ...covered, ...missing].map(({ claim }) => claim) };
}

interface ClaimRun extends SnapshotRun {
  readonly pods: TemporaryPods;
  /** The volumes of earlier backups, newest first. */
  readonly earlier: readonly HeldVolume[];
}

/** Each needs a restic with its own memory. */
const PARALLEL_COPIES = 3;
const MOUNT_TIMEOUT_MS = 120_000;

/** A claim that fails is listed as missing. @throws CastleError backup/… if the repository fails */
export async function snapshotClaims(
  base: SnapshotRun,
  pods: TemporaryPods,
  plan: ClaimPlan,
): Promise<Snapshots> {
  const { storage, castle } = base.repository;
  const earlier = (await readBackups(storage, castle)).flatMap(({ volumes }) => volumes?.held ?? []);
  const run = { ...base, pods, earlier };
  const tasks = [
    ...plan.databases.map((database) => ({
      claims: database.claims,
      copy: async () => [await takeBaseBackup(run, pods, database)],
    })),
    ...(
      await listGroups(
        run,
        undefined,
        plan.files.map(({ claim }) => claim),
      )
    ).map((group) => ({
      claims: plan.files.filter(({ claim }) => group.claims.includes(claim)),
      copy: () => snapshotGroup(run, group),
    })),
  ];
  const result: Snapshots = { held: [], missing: [...plan.missing] };
  const errors: unknown[] = [];
  const attempt = async ({ claims, copy }: (typeof tasks)[number]) => {
    try {
      for (const held of errors.length === 0 ? await copy() : []) {
        const request = claims.find(({ claim }) => claim === held.claim)?.request;
        const restoredFrom = request && findRestoredSnapshot(request, held.disk);
        result.held.push({ ...held, claimUid: request?.metadata.uid || undefined, restoredFrom });
      }
    } catch (error) {
      const reason = explainMissing(error);
      result.missing.push(
        ...claims.map(({ claim, storageClass }) => ({
          claim,
          storageClass,
          node: findEarlier(run, claim)?.node ?? "",
          reason,
        })),
      );
    }
  };
  // Each hook has ended before an error is reported.
  await mapLimit(tasks, PARALLEL_COPIES, (task) =>
    attempt(task).catch((error: unknown) => void errors.push(error)),
  );
  if (errors.length > 0) throw errors[0];
  return result;
}

function findEarlier({ earlier }: ClaimRun, name: string): HeldVolume | undefined {
  return earlier.find(({ claim }) => claim === name);
}

function snapshotGroup(run: ClaimRun, group: HookGroup): Promise<readonly HeldVolume[]> {
  return withGroupStopped(run, group, async () => {
    const mounts: Mounted[] = [];
    try {
      for (const claim of group.claims) {
        run.onProgress(`mounting ${claim}`);
        const user = group.hooks.find(({ claims }) => claims.includes(claim));
        mounts.push(
          await mountClaim(run.pods, {
            claim: parseHeldClaim({ claim }),
            node: user?.node ?? findEarlier(run, claim)?.node,
            isWritable: false,
            timeout: MOUNT_TIMEOUT_MS,
            isHopeless: (reason) => /path ".*" does not exist/.test(reason),
          }),
        );
      }
      return await snapshotBetweenHooks(run, group, mounts, (mounted) => snapshotFiles(run, mounted));
    } finally {
      for (const { release } of mounts) await release();
    }
  });
}

async function snapshotFiles(run: ClaimRun, mounted: Mounted): Promise<HeldVolume> {
  const { claim, volume, mountPoint, node } = mounted;
  const before = findEarlier(run, formatClaim(claim));
  const expected = before?.source?.mountPoint;
  const hasLostDisk =
    mountPoint !== undefined &&
    expected !== undefined &&
    expected.length > mountPoint.length &&
    findFolder(volume)?.startsWith(expected) === true;
  if (hasLostDisk && !(await inspectContent(run, mounted)).hasData)
    throw new CastleError("volume/not-mounted", {
      message: `Its folder is empty, and ${expected} is not mounted on ${node}`,
    });
  const user = isFileShare(volume.spec) ? await findShareUser(run, mounted, before?.source?.user) : undefined;
  const args = [...RESERVED.map((name) => `--exclude=${volumePath(claim)}/${name}`), volumePath(claim)];
  const read = async (reader: Mounted) => ({
    ...(await whileResponding(run, reader, (signal) =>
      takeSnapshot({ ...run, signal }, { ...reader, isFirst: before === undefined }, args),
    )),
    // Afterward, so that a snapshot of an emptied folder never counts as full.
    own: await measureOwnFiles(run, reader),
  });
  const taken = await read(asUser(mounted, user)).catch((error: unknown) => {
    // A server that trusts root may have the files of several users.
    if (user === undefined || !isFailure(error) || !/permission denied/i.test(error.message)) throw error;
    return read(mounted).catch((second: unknown) => Promise.reject(isFailure(second) ? error : second));
  });
  const storageClass = volume.spec.storageClassName ?? "";
  return {
    ...taken,
    disk: await identifyData(run.api, mounted, run.signal),
    source: { storageClass, method: "files", user, mountPoint },
  };
}
