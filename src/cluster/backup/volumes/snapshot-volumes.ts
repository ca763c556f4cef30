import { groupBy } from "es-toolkit";
import pMap from "p-map";
import { Pods, UNFINISHED } from "../../../clients/kubernetes/model/pod.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { describeInconsistentDatabase } from "../files/consistency.ts";
import type { HeldVolume } from "../../../formats/backup/contents.ts";
import { groupClaims } from "./claim-groups.ts";
import { takeBaseBackup } from "./claims/base-backup.ts";
import { describeClaim } from "./claims/checked-mark.ts";
import { isDeleted } from "./claims/mounts.ts";
import {
  type ClaimPlan,
  findEarlier,
  mountVolume,
  PARALLEL_COPIES,
  readEarlier,
} from "./claims/snapshot-claims.ts";
import type { TemporaryPods } from "./claims/temporary-pods.ts";
import { findDiskFolders } from "./disk-folders.ts";
import { findDatabases } from "./point-in-time/database-files.ts";
import { openMomentRun } from "./point-in-time/live-volume.ts";
import type { MomentResult } from "./point-in-time/read-moment.ts";
import { findUnsharedMoments } from "./point-in-time/shared-moments.ts";
import { prepareRepository } from "./repository-upkeep.ts";
import { parseHeldClaim } from "../restore/place-volumes.ts";
import { type GroupRun, snapshotGroup } from "./snapshot-group.ts";
import { explainMissing, type SnapshotRun, type Snapshots } from "./take-snapshot.ts";

/** Claims that are read together. */
interface Task {
  /** NAMESPACE/CLAIM */
  readonly claims: readonly string[];
  /** That of the data disk on which it reads. */
  readonly node?: string | undefined;
  readonly copy: () => Promise<MomentResult>;
}

export interface AllSnapshots {
  /** Of the folders on the data disks. */
  readonly folders: Snapshots;
  /** Of what is read through its claim. */
  readonly claims: Snapshots;
}

/**
 * Takes a snapshot of each volume: first those on the data disks, all nodes at once, then the others. A node, hook or
 * volume that fails is listed as missing.
 * @throws CastleError backup/… if the repository fails
 */
export async function snapshotVolumes(
  base: SnapshotRun,
  pods: TemporaryPods,
  plan: ClaimPlan,
): Promise<AllSnapshots> {
  const { volumes, missing } = await findDiskFolders(base);
  const result: AllSnapshots = {
    folders: { held: [], missing },
    claims: { held: [], missing: [...plan.missing] },
  };
  if (volumes[0] !== undefined) await prepareRepository(base, volumes[0].node);
  const folders = new Map(volumes.map((volume) => [formatClaim(volume.claim), volume]));
  const earlier = plan.files.length + plan.databases.length === 0 ? [] : await readEarlier(base.repository);
  const run = { ...openMomentRun(base, pods), earlier, folders };
  const names = [...folders.keys(), ...plan.files.map(({ claim }) => claim)];
  const listPods = () => list(run.api, Pods, { fieldSelector: UNFINISHED, signal: run.signal });
  const before = names.length === 0 ? [] : await listPods();
  const stopped = run.leftovers.map(({ claim }) => formatClaim(claim));
  const groups = groupClaims(names, before, stopped);
  const tasks: readonly Task[] = [
    ...plan.databases.map((database) => ({
      claims: database.claims.map(({ claim }) => claim),
      copy: async () => ({ held: [await takeBaseBackup(run, pods, database)], failures: new Map() }),
    })),
    ...groups.map((group) => ({
      claims: group.claims,
      node: group.claims.flatMap((claim) => folders.get(claim)?.node ?? [])[0],
      copy: () => snapshotGroup(run, group),
    })),
  ];
  // Each hook has ended before an error is reported.
  const errors: unknown[] = [];
  const attempt = async (task: Task) => {
    if (errors.length === 0)
      await runTask(run, plan, task, result).catch((error: unknown) => void errors.push(error));
  };
  const { "": anywhere = [], ...byNode } = groupBy(tasks, ({ node = "" }) => node);
  await Promise.all(Object.values(byNode).map((own) => pMap(own, attempt, { concurrency: 1 })));
  await pMap(anywhere, attempt, { concurrency: PARALLEL_COPIES });
  if (errors.length > 0) throw errors[0];
  // If the API is gone by now, the snapshots are still worth storing.
  const after = names.length > 1 ? await listPods().catch(ignoreFailure) : before;
  const held = [...result.folders.held, ...result.claims.held];
  const reasons = findUnsharedMoments(
    groups.map(({ claims }) => claims),
    held,
    { before, after },
  );
  for (const volume of held) {
    const reason = reasons.get(volume.claim);
    if (reason !== undefined) {
      const databases = await findDatabasesLater(run, volume).catch(ignoreFailure);
      volume.consistency = { ...volume.consistency, pointInTime: false, reason, databases };
    }
    const finding = describeInconsistentDatabase(volume);
    if (finding !== undefined) run.report({ type: "warning", ...finding });
  }
  return result;
}

/** Looks for databases in a claim whose group has ended. @throws CastleError volume/…, kubernetes/… */
async function findDatabasesLater(run: GroupRun, { claim, node }: HeldVolume): Promise<string[] | undefined> {
  const folder = run.folders.get(claim);
  if (folder !== undefined) return findDatabases(folder);
  const mounted = await mountVolume(run, claim, node);
  try {
    return await findDatabases(mounted);
  } finally {
    await mounted.release();
  }
}

async function runTask(
  run: GroupRun,
  plan: ClaimPlan,
  { claims, copy }: Task,
  result: AllSnapshots,
): Promise<void> {
  const { held, failures } = await copy().catch((error: unknown) => ({
    held: new Array<HeldVolume>(),
    failures: new Map(claims.map((claim) => [claim, explainMissing(error)])),
  }));
  const surveyed = [...plan.files, ...plan.databases.flatMap((database) => database.claims)];
  const find = (name: string) => surveyed.find(({ claim }) => claim === name);
  for (const volume of held) {
    const request = find(volume.claim)?.request;
    if (request === undefined) result.folders.held.push(volume);
    else result.claims.held.push({ ...volume, ...describeClaim(request, volume.disk) });
  }
  for (const [claim, reason] of failures) {
    const folder = run.folders.get(claim);
    if (folder !== undefined) result.folders.missing.push({ node: folder.node, claim, reason });
    else if ((await isDeleted(run, parseHeldClaim({ claim })).catch(ignoreFailure)) === true)
      run.report({ type: "warning", message: `${claim} was deleted during the backup, and is not in it` });
    else {
      const node = findEarlier(run, claim)?.node ?? "";
      result.claims.missing.push({ claim, storageClass: find(claim)?.storageClass, node, reason });
    }
  }
}
