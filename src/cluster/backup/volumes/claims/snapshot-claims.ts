import type { HeldVolume } from "../../files/contents.ts";
import { readBackups } from "../../files/stored-backups.ts";
import { CastleError } from "../../../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../../clients/kubernetes/api.ts";
import { mapLimit } from "../../../../support/map-limit.ts";
import type { HookGroup } from "../backup-hooks.ts";
import { findFolder, isOnDataDisk } from "../../../volumes/foreign.ts";
import { listRecoveries } from "../holds.ts";
import { formatClaim, volumePath } from "../../../../manifests/platform/storage/layout.ts";
import { parseHeldClaim } from "../restore-plan.ts";
import { explainTemporary, isFileShare, type SurveyedClaim } from "../selection.ts";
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
import { asUser, findShareUser, isDeleted, type Mounted, mountClaim, whileResponding } from "./mounts.ts";
import type { TemporaryPods } from "./temporary-pods.ts";
import { inspectContent, measureOwnFiles, RESERVED } from "./volume-content.ts";
/** The selected claims that are read through temporary movers. */
export interface ClaimPlan {
  readonly files: readonly SurveyedClaim[];
  readonly databases: readonly Database[];
  /** Those that wait for their data. */
  readonly missing: Snapshots["missing"];
  /** The names of all of these, and of the temporary claims. Their folders on the data disks are left out. */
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
    reason:
      recovery.save === undefined
        ? "it is waiting to be restored; castle up continues that"
        : `an interrupted command has stopped its pods, and has saved its data in ${recovery.save.backup}; castle up continues`,
  }));
  const selected = claims.filter(
    ({ choice, claim }) => choice === "included" && missing.every((one) => one.claim !== claim),
  );
  const databases = await listDatabases(api, selected, signal);
  const covered = databases.flatMap((database) => database.claims);
  const files = selected.filter((one) => !isOnDataDisk(one) && !covered.includes(one));
  const temporary = claims.filter(
    (one) => one.choice === "excluded" && explainTemporary(one.request, undefined),
  );
  const names = [...files, ...covered, ...missing, ...temporary].map(({ claim }) => claim);
  return { files, databases, missing, names };
}

export interface ClaimRun extends SnapshotRun {
  readonly pods: TemporaryPods;
  /** The volumes of earlier backups, newest first. */
  readonly earlier: readonly HeldVolume[];
}

/** Each needs a restic with its own memory. */
export const PARALLEL_COPIES = 3;
export const MOUNT_TIMEOUT_MS = 120_000;

export async function openClaimRun(base: SnapshotRun, pods: TemporaryPods): Promise<ClaimRun> {
  const { storage, castle } = base.repository;
  const earlier = (await readBackups(storage, castle)).flatMap(({ volumes }) => volumes?.held ?? []);
  return { ...base, pods, earlier };
}

/** A claim that fails is listed as missing. @throws CastleError backup/… if the repository fails */
export async function snapshotClaims(
  base: SnapshotRun,
  pods: TemporaryPods,
  plan: ClaimPlan,
): Promise<Snapshots> {
  const run = await openClaimRun(base, pods);
  const deleted = new Set<string>();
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
      copy: () => snapshotRemaining(run, group, deleted),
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
        ...claims
          .filter(({ claim }) => !deleted.has(claim))
          .map(({ claim, storageClass }) => ({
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

export function findEarlier({ earlier }: ClaimRun, name: string): HeldVolume | undefined {
  return earlier.find(({ claim }) => claim === name);
}

/** A claim that was deleted since the survey is not missing, and does not fail the others of its group. */
async function snapshotRemaining(
  run: ClaimRun,
  group: HookGroup,
  deleted: Set<string>,
): Promise<readonly HeldVolume[]> {
  try {
    return await snapshotGroup(run, group);
  } catch (error) {
    explainMissing(error);
    for (const claim of group.claims) {
      if ((await isDeleted(run, parseHeldClaim({ claim })).catch(ignoreFailure)) !== true) continue;
      deleted.add(claim);
      run.report({ type: "warning", message: `${claim} was deleted during the backup, and is not in it` });
    }
    const claims = group.claims.filter((claim) => !deleted.has(claim));
    if (claims.length === group.claims.length) throw error;
    return claims.length === 0 ? [] : snapshotRemaining(run, { ...group, claims }, deleted);
  }
}

function snapshotGroup(run: ClaimRun, group: HookGroup): Promise<readonly HeldVolume[]> {
  return withGroupStopped(run, group, async () => {
    const mounts: Mounted[] = [];
    try {
      for (const claim of group.claims) mounts.push(await mountForBackup(run, group, claim));
      return await snapshotBetweenHooks(run, group, mounts, (one, writer) =>
        snapshotFiles(run, one, { writer }),
      );
    } finally {
      for (const { release } of mounts) await release();
    }
  });
}

/** Whether this is the kubelet's answer for a `local` volume whose path is gone. */
export function lacksFolder(reason: string): boolean {
  return /path ".*" does not exist/.test(reason);
}

function mountForBackup(run: ClaimRun, { hooks }: HookGroup, name: string): Promise<Mounted> {
  run.onProgress(`mounting ${name}`);
  const claim = parseHeldClaim({ claim: name });
  return mountClaim(run.pods, {
    claim,
    node: hooks.find(({ claims }) => claims.includes(name))?.node ?? findEarlier(run, name)?.node,
    isWritable: false,
    timeout: MOUNT_TIMEOUT_MS,
    isHopeless: lacksFolder,
    onPending: async () => {
      if (await isDeleted(run, claim))
        throw new CastleError("volume/not-found", { message: `The claim ${name} was deleted` });
    },
  });
}

export async function snapshotFiles(
  run: ClaimRun,
  mounted: Mounted,
  { writer, flags = [] }: Pick<HookGroup, "writer"> & { readonly flags?: readonly string[] } = {},
): Promise<HeldVolume> {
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
  const args = [
    ...flags,
    ...RESERVED.map((name) => `--exclude=${volumePath(claim)}/${name}`),
    volumePath(claim),
  ];
  const read = async (reader: Mounted) => ({
    ...(await whileResponding(run, reader, (signal) =>
      takeSnapshot({ ...run, signal }, { ...reader, writer, isFirst: before === undefined }, args),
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
