import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { Report } from "../../../support/journal/step.ts";
import { isSameClaim } from "../../volumes/names.ts";
import type { ClaimGroup } from "./claim-groups.ts";
import { type ClaimRun, type MountedVolume, mountVolume } from "./claims/snapshot-claims.ts";
import { BACKUP_COMMAND, listBackupHolds } from "./holds.ts";
import type { LiveVolume, MomentRun } from "./point-in-time/live-volume.ts";
import { type MomentResult, readMoment } from "./point-in-time/read-moment.ts";
import { parseHeldClaim } from "../restore/place-volumes.ts";
import { type Hook, withHooks } from "./run-hooks.ts";
import { withWorkloadsStopped } from "./stop-workloads.ts";
import { explainMissing } from "./take-snapshot.ts";

export interface GroupRun extends ClaimRun, MomentRun {
  /** The volumes on the data disks, by NAMESPACE/CLAIM. All others are mounted. */
  readonly folders: ReadonlyMap<string, LiveVolume>;
}

/**
 * Takes the snapshots of a group, while its pods are stopped, between their commands, or just while they run.
 * @throws CastleError backup/…, volume/in-use
 */
export async function snapshotGroup(run: GroupRun, group: ClaimGroup): Promise<MomentResult> {
  const hooks = group.isStopped ? [] : group.hooks;
  const marks = group.isStopped ? { stopped: true } : { hook: hooks.length > 0 };
  const unmounted = new Map<string, string>();
  // Before the pods are stopped, or their first command runs. A failure is reported when a watcher is needed.
  const startWatchers = (places: readonly Pick<Hook, "node">[]) =>
    Promise.allSettled(places.flatMap(({ node }) => node ?? []).map((node) => run.pods.provideWatcher(node)));
  const folders = group.claims.flatMap((claim) => run.folders.get(claim) ?? []);
  await startWatchers([...folders, ...group.hooks]);
  const read = async () => {
    const mounts: MountedVolume[] = [];
    try {
      for (const claim of group.claims.filter((claim) => !run.folders.has(claim))) {
        const node = group.hooks.find(({ claims }) => claims.includes(claim))?.node;
        await mountVolume(run, claim, node).then(
          (mounted) => mounts.push(mounted),
          (error: unknown) => unmounted.set(claim, explainMissing(error)),
        );
      }
      const volumes = [...folders, ...mounts];
      if (volumes.length === 0) return { held: [], failures: new Map<string, string>() };
      await startWatchers(mounts);
      for (const { namespace, pod } of hooks)
        run.onProgress(`running the command of pod ${namespace}/${pod}`);
      return await withHooks(run.api, { hooks, report: run.report, signal: run.signal }, () =>
        readMoment(run, volumes, group.isStopped),
      );
    } finally {
      for (const { release } of mounts) await release();
    }
  };
  const result = await (group.isStopped ? whileStopped(run, group, read) : read());
  const held = result.held.map((volume) => ({ ...volume, ...marks }));
  return { held, failures: new Map([...unmounted, ...result.failures]) };
}

function whileStopped<T>(run: GroupRun, group: ClaimGroup, work: () => Promise<T>): Promise<T> {
  const claims = group.claims.map((claim) => parseHeldClaim({ claim }));
  run.onProgress(`stopping the pods of ${claims.map(formatClaim).join(", ")}`);
  // Groups run in parallel, so they get no steps of their own.
  const report: Report = (event) => void (event.type === "warning" && run.report(event));
  return withWorkloadsStopped({ ...run, report }, { claims, command: BACKUP_COMMAND }, async () => {
    const result = await work();
    const holds = await listBackupHolds(run.api, run.signal);
    if (claims.every((claim) => holds.some((hold) => isSameClaim(hold.claim, claim)))) return result;
    throw new CastleError("volume/in-use", { message: "Another command started its pods while it was read" });
  });
}
