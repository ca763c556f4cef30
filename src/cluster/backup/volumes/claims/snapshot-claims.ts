import type { HeldVolume } from "../../../../formats/backup/contents.ts";
import { readBackups } from "../../files/stored-backups.ts";
import { CastleError } from "../../../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../../../support/errors/failure.ts";
import type { KubernetesApi } from "../../../../clients/kubernetes/api.ts";
import { interruptible } from "../../../../support/interruptible.ts";
import type { LiveVolume } from "../point-in-time/live-volume.ts";
import { findFolder, isOnDataDisk } from "../../../volumes/foreign.ts";
import { listRecoveries } from "../holds.ts";
import { formatClaim, volumePath } from "../../../../manifests/platform/storage/layout.ts";
import { parseHeldClaim } from "../../restore/place-volumes.ts";
import { explainTemporary, isFileShare, type SurveyedClaim } from "../selection.ts";
import { type SnapshotRun, type Snapshots, takeSnapshot } from "../take-snapshot.ts";
import { type Database, listDatabases } from "./base-backup.ts";
import { identifyData } from "./checked-mark.ts";
import {
  asUser,
  findShareUser,
  isDeleted,
  type Mounted,
  mountClaim,
  runOnVolume,
  whileResponding,
} from "./mounts.ts";
import type { TemporaryPods } from "./temporary-pods.ts";
import { inspectContent, listNestedPaths, measureOwnFiles, RESERVED } from "./volume-content.ts";
import type { BackupPlace } from "../../files/rotated-secrets.ts";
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

export async function readEarlier({ storage, castle }: BackupPlace): Promise<ClaimRun["earlier"]> {
  return (await readBackups(storage, castle)).flatMap(({ volumes }) => volumes?.held ?? []);
}

export function findEarlier({ earlier }: ClaimRun, name: string): HeldVolume | undefined {
  return earlier.find(({ claim }) => claim === name);
}

/** Whether this is the kubelet's answer for a `local` volume whose path is gone. */
export function lacksFolder(reason: string): boolean {
  return /path ".*" does not exist/.test(reason);
}

export interface MountedVolume extends LiveVolume, Pick<Mounted, "release"> {}

/** @param preferred the node of a pod that was stopped @throws CastleError volume/…, kubernetes/… */
export async function mountVolume(
  run: ClaimRun,
  name: string,
  preferred: string | undefined,
): Promise<MountedVolume> {
  run.onProgress(`mounting ${name}`);
  const claim = parseHeldClaim({ claim: name });
  const mounted = await mountClaim(run.pods, {
    claim,
    node: preferred ?? findEarlier(run, name)?.node,
    isWritable: false,
    timeout: MOUNT_TIMEOUT_MS,
    isHopeless: lacksFolder,
    onPending: async () => {
      if (await isDeleted(run, claim))
        throw new CastleError("volume/not-found", { message: `The claim ${name} was deleted` });
    },
  });
  const user = await findReader(run, mounted).catch(async (error: unknown) => {
    await mounted.release();
    throw error;
  });
  const reader = asUser(mounted, user);
  return {
    ...mounted,
    binds: user === undefined ? [mounted.via.bind] : [reader.via.bind, mounted.via.bind],
    excluded: RESERVED,
    nested: await listNestedPaths(run, mounted).catch(ignoreFailure),
    isShare: isFileShare(mounted.volume.spec),
    read: () => snapshotFiles(run, mounted),
    run: (script, args) => runOnVolume(run, reader, script, args),
    whileResponding: (work) => whileResponding(run, mounted, (signal) => interruptible(signal, work())),
  };
}

/** UID:GID for a file share; undefined for root. */
async function findReader(run: ClaimRun, mounted: Mounted): Promise<string | undefined> {
  const recorded = findEarlier(run, formatClaim(mounted.claim))?.source?.user;
  return isFileShare(mounted.volume.spec) ? findShareUser(run, mounted, recorded) : undefined;
}

export async function snapshotFiles(
  run: ClaimRun,
  mounted: Mounted,
  flags: readonly string[] = [],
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
  const user = await findReader(run, mounted);
  const args = [
    ...flags,
    ...RESERVED.map((name) => `--exclude=${volumePath(claim)}/${name}`),
    volumePath(claim),
  ];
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
