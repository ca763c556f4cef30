import { z } from "zod";
import type { BackupVolumes, HeldVolume } from "../backup/contents.ts";
import { isFailure } from "../errors/failure.ts";
import { formatBytes } from "../support/format.ts";
import { groupByHooks, listHooks, withHooks } from "./backup-hooks.ts";
import { type Inventory, readInventory, type VolumeFolder } from "./inventory.ts";
import { formatClaim, type VolumeLocation, volumePath } from "./layout.ts";
import { listPersistentVolumes } from "./persistent-volumes.ts";
import { BACKUP_TAG, prepareRepository, type RepositorySession, runLocking } from "./repository-upkeep.ts";
import type { Report } from "../journal/step.ts";

interface SnapshotRun extends RepositorySession {
  /** The name of the backup's file. */
  readonly backup: string;
  readonly unreachable: Readonly<BackupVolumes["missing"]>;
  readonly onProgress: (message: string) => void;
  readonly report: Report;
}

type Snapshots = Pick<BackupVolumes, "held" | "missing">;

/**
 * Takes a snapshot of each volume, all nodes at once. A node, hook or volume that fails is listed as missing.
 * @throws CastleError backup/… if the repository fails
 */
export async function snapshotVolumes(run: SnapshotRun): Promise<Snapshots> {
  const { api, disks, unreachable, signal } = run;
  if (disks.length === 0) return { held: [], missing: [...unreachable] };
  const bound = await listPersistentVolumes(api, signal);
  const { sources, missing } = selectSources(
    await readInventory(api, { nodes: disks.map(({ node }) => node), measure: true, signal }),
    bound,
    unreachable,
  );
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
  return { held: result.held.toSorted((one, other) => one.claim.localeCompare(other.claim)), missing };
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
  const { api, signal } = run;
  const names = sources.map(({ claim }) => formatClaim(claim));
  const warn = (pod: string, claims: readonly string[]) => {
    if (!claims.some((claim) => names.includes(claim))) return;
    run.report({
      type: "warning",
      message: `The database in pod ${pod} is copied while it runs, so the copy may not be consistent`,
      hint: 'add a backup command: see "Back up databases consistently" in docs/storage.md',
    });
  };
  for (const { claims, hooks } of groupByHooks(names, await listHooks(api, node, signal, warn))) {
    const snapshotGroup = async () => {
      const taken = [];
      for (const source of sources.filter(({ claim }) => claims.includes(formatClaim(claim)))) {
        taken.push({ ...(await takeSnapshot(run, source)), node, disk, hook: hooks.length > 0 });
      }
      return taken;
    };
    try {
      for (const { namespace, pod } of hooks)
        run.onProgress(`running the command of pod ${namespace}/${pod}`);
      held.push(...(await withHooks(api, { hooks, signal }, snapshotGroup)));
    } catch (error) {
      missing.push(...claims.map((claim) => ({ node, claim, reason: explainMissing(error) })));
    }
  }
}

const summaryShape = z.object({
  snapshot_id: z.string(),
  total_bytes_processed: z.int(),
  total_files_processed: z.int(),
});

async function takeSnapshot(run: SnapshotRun, { claim, node, bytes }: VolumeFolder) {
  const name = formatClaim(claim);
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
    args: ["backup", ...labels, volumePath(claim)],
    onProgress: (done, total) => run.onProgress(`${name}: ${formatBytes(done)} of ${formatBytes(total)}`),
  });
  const summary = summaryShape.parse(messages.at(-1));
  return {
    claim: name,
    snapshot: summary.snapshot_id,
    bytes: summary.total_bytes_processed,
    diskBytes: bytes,
    files: summary.total_files_processed,
  };
}

/** @throws errors of the repository, which every other volume would meet too */
function explainMissing(error: unknown): string {
  if (isFailure(error) && (error.code === "backup/hook" || !error.code.startsWith("backup/")))
    return error.message;
  throw error;
}
