import { z } from "zod";
import type { BackupVolumes, HeldVolume } from "../files/contents.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import type { Report } from "../../../support/journal/step.ts";
import { formatBytes } from "../../../support/format.ts";
import { mapLimit } from "../../../support/map-limit.ts";
import { groupByHooks, type HookGroup, listHooks } from "./backup-hooks.ts";
import { withHooks } from "./run-hooks.ts";
import { BACKUP_COMMAND, type Hold, listBackupHolds } from "./holds.ts";
import { type Inventory, readInventory, type VolumeFolder } from "../../volumes/inventory.ts";
import { formatClaim, type VolumeLocation, volumePath } from "../../../manifests/platform/storage/layout.ts";
import type { TemporaryMover } from "../../volumes/mover.ts";
import { isSameClaim } from "../../volumes/names.ts";
import { listPersistentVolumes } from "../../volumes/persistent-volumes.ts";
import { BACKUP_TAG, prepareRepository, type RepositorySession, runLocking } from "./repository-upkeep.ts";
import { parseHeldClaim } from "./restore-plan.ts";
import { warnOfSqlite } from "./sqlite-files.ts";
import { withWorkloadsStopped } from "./stop-workloads.ts";

export interface SnapshotRun extends RepositorySession {
  /** The name of the backup's file. */
  readonly backup: string;
  readonly unreachable: Readonly<BackupVolumes["missing"]>;
  readonly onProgress: (message: string) => void;
  readonly report: Report;
  /** A killed backup has left the pods of these claims stopped. */
  readonly leftovers: readonly Hold[];
  /** Whether the folder of this claim is left out. */
  readonly skips: (claim: string) => boolean;
}

export type Snapshots = Pick<BackupVolumes, "held" | "missing">;

/**
 * Takes a snapshot of each volume, all nodes at once. A node, hook or volume that fails is listed as missing.
 * @throws CastleError backup/… if the repository fails
 */
export async function snapshotVolumes(run: SnapshotRun): Promise<Snapshots> {
  const { api, disks, unreachable, signal } = run;
  if (disks.length === 0) return { held: [], missing: [...unreachable] };
  const bound = await listPersistentVolumes(api, signal);
  const found = selectSources(
    await readInventory(api, { nodes: disks.map(({ node }) => node), measure: true, signal }),
    bound,
    unreachable,
  );
  const sources = found.sources.filter(({ claim }) => !run.skips(formatClaim(claim)));
  const missing = found.missing.filter(({ claim }) => claim === undefined || !run.skips(claim));
  if (sources[0] !== undefined) await prepareRepository(run, sources[0].node);
  const result: Snapshots = { held: [], missing };
  // Waits for every node, so that each hook has ended before an error is reported.
  const nodes = await Promise.allSettled(
    disks.map((disk) =>
      snapshotDisk(
        run,
        disk,
        sources.filter(({ node }) => node === disk.node),
        result,
      ).catch((error: unknown) => missing.push({ node: disk.node, reason: explainMissing(error) })),
    ),
  );
  for (const node of nodes) if (node.status === "rejected") throw node.reason;
  return result;
}

/** One folder for each claim, and what has to be left out. @param bound where the PersistentVolumes point */
export function selectSources(
  { disks, unreadable }: Inventory,
  bound: readonly VolumeLocation[],
  unreachable: SnapshotRun["unreachable"],
) {
  const sources = new Map<string, VolumeFolder>();
  const unread = [...unreachable, ...unreadable.map(({ node, error }) => ({ node, reason: error.message }))];
  const missing: Snapshots["missing"] = [...unread];
  const boundNodes = new Map(bound.map(({ claim, node }) => [formatClaim(claim), node]));
  const rank = ({ claim, node }: VolumeLocation) => (boundNodes.get(formatClaim(claim)) === node ? 0 : 1);
  for (const folder of disks
    .flatMap(({ volumes }) => volumes)
    .toSorted((one, other) => rank(one) - rank(other))) {
    const claim = formatClaim(folder.claim);
    const first = sources.get(claim);
    if (first === undefined) sources.set(claim, folder);
    else
      missing.push({
        node: folder.node,
        claim,
        reason: `it also has data on ${first.node}, and only that copy is backed up`,
      });
  }
  const expected = new Map(
    [
      ...disks.flatMap((disk) => [...disk.incoming, ...disk.replaced]),
      // Also on nodes that were removed, or added since the schedule was installed.
      ...bound.filter(({ node }) => unread.every((gap) => gap.node !== node)),
    ].map(({ claim, node }) => [formatClaim(claim), node]),
  );
  for (const [claim, node] of expected) {
    if (!sources.has(claim))
      missing.push({ node, claim, reason: "its data was not found; castle volumes shows its state" });
  }
  return { sources: [...sources.values()], missing };
}

async function snapshotDisk(
  run: SnapshotRun,
  { node, disk }: Pick<HeldVolume, "node" | "disk">,
  sources: readonly VolumeFolder[],
  { held, missing }: Snapshots,
): Promise<void> {
  const copy = async (source: VolumeFolder, writer: string | undefined) => ({
    ...(await takeSnapshot(run, { ...source, writer }, [volumePath(source.claim)])),
    disk,
    diskBytes: source.bytes,
  });
  for (const group of await listGroups(
    run,
    node,
    sources.map(({ claim }) => formatClaim(claim)),
  )) {
    const own = sources.filter(({ claim }) => group.claims.includes(formatClaim(claim)));
    try {
      held.push(...(await withGroupStopped(run, group, () => snapshotBetweenHooks(run, group, own, copy))));
    } catch (error) {
      missing.push(...group.claims.map((claim) => ({ node, claim, reason: explainMissing(error) })));
    }
  }
}

/** Groups the claims by their hooks, and warns of databases that have none. */
export async function listGroups(
  run: SnapshotRun,
  node: string | undefined,
  names: readonly string[],
): Promise<readonly HookGroup[]> {
  const writers = new Map<string, string>();
  const note = (pod: string, claims: readonly string[], runsDatabase: boolean) => {
    for (const claim of claims) writers.set(claim, pod);
    if (!runsDatabase || !claims.some((claim) => names.includes(claim))) return;
    run.report({
      type: "warning",
      message: `The database in pod ${pod} is copied while it runs, so the copy may not be consistent`,
      hint: "add a backup command, or have the pod stopped: see docs/tasks/backup-databases.md",
    });
  };
  return groupByHooks(names, await listHooks(run.api, node, run.signal, note)).map((group) =>
    group.hooks.length > 0 || isStopped(run, group)
      ? group
      : { ...group, writer: writers.get(group.claims[0] ?? "") },
  );
}

function isStopped({ leftovers }: SnapshotRun, { claims, hooks }: HookGroup): boolean {
  return (
    leftovers.some(({ claim }) => claims.includes(formatClaim(claim))) ||
    hooks.some(({ stops }) => stops === true)
  );
}

export function withGroupStopped<T>(run: SnapshotRun, group: HookGroup, work: () => Promise<T>): Promise<T> {
  if (!isStopped(run, group)) return work();
  run.onProgress(`stopping the pods of ${group.claims.join(", ")}`);
  // Groups run in parallel, so they get no steps of their own.
  const report: Report = (event) => void (event.type === "warning" && run.report(event));
  const claims = group.claims.map((claim) => parseHeldClaim({ claim }));
  return withWorkloadsStopped({ ...run, report }, { claims, command: BACKUP_COMMAND }, async () => {
    const result = await work();
    const holds = await listBackupHolds(run.api, run.signal);
    if (claims.every((claim) => holds.some((hold) => isSameClaim(hold.claim, claim)))) return result;
    throw new CastleError("volume/in-use", { message: "Another command started its pods while it was read" });
  });
}

export function snapshotBetweenHooks<T>(
  run: SnapshotRun,
  group: HookGroup,
  sources: readonly T[],
  copy: (source: T, writer: string | undefined) => Promise<HeldVolume>,
): Promise<readonly HeldVolume[]> {
  const hooks = isStopped(run, group) ? [] : group.hooks;
  const marks = isStopped(run, group) ? { stopped: true } : { hook: hooks.length > 0 };
  for (const { namespace, pod } of hooks) run.onProgress(`running the command of pod ${namespace}/${pod}`);
  return withHooks(run.api, { hooks, signal: run.signal }, () =>
    mapLimit(sources, 1, async (source) => ({ ...(await copy(source, group.writer)), ...marks })),
  );
}

const LARGE_COPY_BYTES = 100 * 1024 ** 3;

const summaryShape = z.object({
  snapshot_id: z.string(),
  total_bytes_processed: z.int(),
  total_files_processed: z.int(),
});

interface SnapshotSource extends VolumeLocation, Pick<HookGroup, "writer"> {
  readonly via?: TemporaryMover;
  readonly isFirst?: boolean;
}

/** @param args what restic reads */
export async function takeSnapshot(
  run: SnapshotRun,
  { claim, node, via, isFirst = false, writer }: SnapshotSource,
  args: readonly string[],
) {
  const name = formatClaim(claim);
  let isAnnounced = !isFirst;
  const onProgress = (done: number, total: number) => {
    run.onProgress(`${name}: ${formatBytes(done)} of ${formatBytes(total)}`);
    if (isAnnounced || total < LARGE_COPY_BYTES) return;
    isAnnounced = true;
    run.report({
      type: "warning",
      message: `The first backup of ${name} copies more than ${formatBytes(LARGE_COPY_BYTES)} to ${run.repository.storage.description}`,
      hint: "to leave it out, interrupt this backup and add the claim to backup.volumes.exclude",
    });
  };
  // restic finds the previous snapshot by host and path, which do not depend on the node.
  const labels = [
    "--host",
    run.repository.castle,
    "--tag",
    `${BACKUP_TAG}${run.backup}`,
    "--tag",
    `claim=${name}`,
  ];
  const messages = await runLocking(run, {
    node,
    lock: claim,
    via,
    args: ["backup", ...labels, ...args],
    onProgress,
  });
  const summary = summaryShape.parse(messages.at(-1));
  // Afterward, because the node has the folders in its cache by then.
  if (writer !== undefined) await warnOfSqlite(run, { claim, node, via }, writer);
  return {
    claim: name,
    snapshot: summary.snapshot_id,
    bytes: summary.total_bytes_processed,
    node,
    hook: false,
    files: summary.total_files_processed,
    separable: true,
  };
}

/** @throws errors of the repository, which every other volume would meet too */
export function explainMissing(error: unknown): string {
  if (isFailure(error) && (error.code === "backup/hook" || !error.code.startsWith("backup/")))
    return error.message;
  throw error;
}
