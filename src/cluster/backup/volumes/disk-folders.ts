import { formatClaim, type VolumeLocation, volumePath } from "../../../manifests/platform/storage/layout.ts";
import { type Inventory, readInventory, type VolumeFolder } from "../../volumes/inventory.ts";
import { runInMover } from "../../volumes/mover.ts";
import { listPersistentVolumes } from "../../volumes/persistent-volumes.ts";
import type { HeldVolume } from "../../../formats/backup/contents.ts";
import { nameFolder } from "./backup-lock.ts";
import { HOST } from "./claims/temporary-pods.ts";
import type { LiveVolume } from "./point-in-time/live-volume.ts";
import { type SnapshotRun, type Snapshots, takeSnapshot } from "./take-snapshot.ts";

export interface DiskFolders {
  readonly volumes: readonly LiveVolume[];
  readonly missing: Snapshots["missing"];
}

/** The claims to read on the data disks. */
export async function findDiskFolders(run: SnapshotRun): Promise<DiskFolders> {
  const { api, disks, unreachable, signal } = run;
  if (disks.length === 0) return { volumes: [], missing: [...unreachable] };
  const bound = await listPersistentVolumes(api, signal);
  const { sources, missing } = selectSources(
    await readInventory(api, { nodes: disks.map(({ node }) => node), measure: true, signal }),
    bound,
    unreachable,
  );
  return {
    volumes: disks.flatMap(({ node, disk, filled }) =>
      sources
        .filter((folder) => folder.node === node && !run.skips(formatClaim(folder.claim)))
        .map((folder) => openFolder(run, folder, { disk, filledAt: filled.get(nameFolder(folder.claim)) })),
    ),
    missing: missing.filter(({ claim }) => claim === undefined || !run.skips(claim)),
  };
}

function openFolder(
  run: SnapshotRun,
  folder: VolumeFolder,
  about: Pick<HeldVolume, "disk" | "filledAt">,
): LiveVolume {
  const { claim, node, bytes } = folder;
  const path = volumePath(claim);
  return {
    claim,
    node,
    binds: [{ source: HOST + path, target: path }],
    excluded: [],
    isShare: false,
    read: async () => ({ ...(await takeSnapshot(run, folder, [path])), ...about, diskBytes: bytes }),
    run: (script, args) => runInMover(run.api, { node, script, args, signal: run.signal }),
    whileResponding: (work) => work(),
  };
}

export interface SelectedSources {
  readonly sources: readonly VolumeFolder[];
  readonly missing: DiskFolders["missing"];
}

/** One folder for each claim, and what has to be left out. @param bound where the PersistentVolumes point */
export function selectSources(
  { disks, unreadable }: Inventory,
  bound: readonly VolumeLocation[],
  unreachable: SnapshotRun["unreachable"],
): SelectedSources {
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
