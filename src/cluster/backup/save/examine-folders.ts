import { hasNodeFiles, listNodeEntries } from "../../../clients/talos/files.ts";
import { listDisklessMounts } from "../../../clients/talos/free-space.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import type { CastleNode, VolumeSelection } from "../../../spec/castle.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { isExcluded } from "../volumes/selection.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { withClusterAccess } from "../../infrastructure/cluster-access.ts";
import { describeOrphanedFolder, type OrphanedFolder } from "../../infrastructure/effects.ts";
import {
  findFormerClaim,
  type KnownData,
  type NodeFiles,
  searchOrphanedFolders,
} from "../../volumes/orphaned-folders.ts";
import type { Inventory } from "../loss/inventory.ts";
import { describeUnready, type Obstacle, toObstacle, type Unsaved } from "./not-saved.ts";
import { readSystemDisk } from "../loss/system-disks.ts";

/** By node, for those that lose their system disks: the folders that survive. */
export type KeptFolders = ReadonlyMap<string, readonly string[]>;

export interface FolderFindings {
  /** Those that castle can save. */
  readonly orphans: readonly OrphanedFolder[];
  readonly unsaved: readonly Unsaved[];
}

interface NodeSearch {
  readonly known: KnownData;
  readonly isReady: boolean;
}

const CALL_TIMEOUT_MS = 10_000;
/** A node that is down must not delay its replacement. */
const UNREADY_TIMEOUT_MS = 3_000;

/** Finds the orphaned folders that the nodes would lose. Only a pod can save one, so its node has to be Ready. */
export async function examineFolders(
  run: CastleRun,
  kept: KeptFolders,
  inventory: Inventory,
  explainUnready = (node: string): Obstacle => describeUnready([node]),
): Promise<FolderFindings> {
  const examine = async (node: CastleNode): Promise<FolderFindings> => {
    const isReady = inventory.ready.includes(node.name);
    const found = await searchNode(run, node, { known: selectKnown(inventory, node.name, kept), isReady });
    if (isReady) return found;
    const unsaved = found.orphans.map((orphan) => toUnsavedFolder(orphan, explainUnready(node.name)));
    return { orphans: [], unsaved: [...found.unsaved, ...unsaved] };
  };
  const found = await Promise.all(run.castle.nodes.filter(({ name }) => kept.has(name)).map(examine));
  return {
    orphans: found.flatMap(({ orphans }) => orphans),
    unsaved: found.flatMap(({ unsaved }) => unsaved),
  };
}

export function toUnsavedFolder(orphan: OrphanedFolder, { reason, hint }: Obstacle): Unsaved {
  // Excluding /var/local-path for a file in it would also exclude every volume below it.
  const exclusion =
    orphan.except === undefined
      ? `; or, if you no longer need ${orphan.folder}, add it to backup.volumes.exclude`
      : "";
  return { name: describeOrphanedFolder(orphan), reason, hint: hint + exclusion, orphan };
}

/** A node that cannot be searched may have any folder, unless it is down. */
async function searchNode(
  run: CastleRun,
  node: CastleNode,
  { known, isReady }: NodeSearch,
): Promise<FolderFindings> {
  const { castle, signal } = run;
  const selection = castle.backup.volumes;
  let hasResponded = false;
  try {
    const orphans = await withClusterAccess(run, async ({ clients }) => {
      const client = await clients.trusted(node);
      const settings = { deadline: CALL_TIMEOUT_MS, signal };
      const first = isReady ? settings : { ...settings, deadline: UNREADY_TIMEOUT_MS };
      const shares = await listDisklessMounts(client, first);
      hasResponded = true;
      const files: NodeFiles = {
        list: (folder) => listNodeEntries(client, folder, settings),
        hasAny: (folder) => hasNodeFiles(client, folder, settings),
      };
      return searchOrphanedFolders(files, {
        node: node.name,
        known: { ...known, folders: [...known.folders, ...shares] },
        exclude: selection.exclude ?? [],
      });
    });
    return { orphans: orphans.filter((orphan) => !wasExcluded(orphan, selection)), unsaved: [] };
  } catch (error) {
    if (!isFailure(error)) throw error;
    // A Node stays Ready for a while after its machine is switched off or wiped.
    const isUp = hasResponded || (isReady && (await readSystemDisk(run, node)) === "present");
    return {
      orphans: [],
      unsaved: isUp ? [{ ...toObstacle(error), name: `any folder on ${node.name}` }] : [],
    };
  }
}

function wasExcluded({ folder }: OrphanedFolder, selection: VolumeSelection): boolean {
  const claim = findFormerClaim(folder);
  return claim !== undefined && isExcluded({ claim: formatClaim(claim), storageClass: "" }, selection);
}

function selectKnown(
  { volumes, folders, systemMounts }: Inventory,
  node: string,
  kept: KeptFolders,
): KnownData {
  const own = volumes.filter(({ copies }) => copies?.flat().includes(node) ?? true);
  return {
    folders: [
      ...(kept.get(node) ?? []),
      ...own.flatMap(({ path }) => path ?? []),
      ...[...folders, ...systemMounts].flatMap((mount) => ((mount.node ?? node) === node ? mount.path : [])),
    ],
    volumes: volumes.flatMap(({ path, volume }) => (path === undefined ? (volume ?? []) : [])),
  };
}
