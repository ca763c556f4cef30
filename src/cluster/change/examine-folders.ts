import { Nodes } from "../../clients/kubernetes/model/core.ts";
import { isReady } from "../../clients/kubernetes/model/meta.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { hasNodeFiles, listNodeEntries } from "../../clients/talos/files.ts";
import { listDisklessMounts } from "../../clients/talos/free-space.ts";
import { formatClaim } from "../../manifests/platform/storage/layout.ts";
import type { CastleNode, VolumeSelection } from "../../spec/castle.ts";
import { awaitFields } from "../../support/await-fields.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import { isExcluded } from "../backup/volumes/selection.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { queryRunningCluster, withClusterAccess } from "../infrastructure/cluster-access.ts";
import { describeOrphanedFolder, type OrphanedFolder } from "../infrastructure/effects.ts";
import { listHostFolders, listSystemMounts } from "../volumes/host-folders.ts";
import { type LocatedVolume, locateVolumes } from "../volumes/locations.ts";
import {
  findFormerClaim,
  type KnownData,
  type NodeFiles,
  searchOrphanedFolders,
} from "../volumes/orphaned-folders.ts";
import { describeUnready, type Obstacle, toObstacle, type Unsaved } from "./not-saved.ts";

/** By node, for those that lose their system disks: the folders that survive. */
export type KeptFolders = ReadonlyMap<string, readonly string[]>;

/** What Kubernetes knows to be on the nodes. */
interface Accounted {
  readonly volumes: readonly LocatedVolume[];
  /** One without a node may be on any. */
  readonly mounts?: readonly { readonly node: string | undefined; readonly path: string }[];
}

export interface FolderFindings {
  readonly orphans: readonly OrphanedFolder[];
  readonly unsaved: readonly Unsaved[];
}

const NO_FOLDERS: FolderFindings = { orphans: [], unsaved: [] };
const CALL_TIMEOUT_MS = 10_000;
/** A node that is down must not delay its replacement. */
const FIRST_CALL_TIMEOUT_MS = 3_000;

/** Finds the orphaned folders that the nodes would lose. Undefined: the Kubernetes API does not respond. */
export async function examineFolders(run: CastleRun, kept: KeptFolders): Promise<FolderFindings | undefined> {
  const first = await searchNodes(run, kept, { volumes: [] });
  if (first.orphans.length === 0) return first;
  const cluster = await queryRunningCluster(run, (api, signal) =>
    awaitFields({
      volumes: locateVolumes(api, signal),
      workloads: listHostFolders(api, undefined, signal),
      system: listSystemMounts(api, signal),
      nodes: list(api, Nodes, { signal }),
    }),
  ).catch(ignoreFailure);
  if (cluster === undefined) return undefined;
  const { volumes, workloads, system, nodes } = cluster;
  const { orphans, unsaved } = await searchNodes(run, kept, { volumes, mounts: [...workloads, ...system] });
  const ready = new Set(nodes.filter(isReady).map(({ metadata }) => metadata.name));
  const unready = orphans.filter(({ node }) => !ready.has(node));
  return {
    orphans: orphans.filter((orphan) => !unready.includes(orphan)),
    unsaved: [
      ...unsaved,
      ...unready.map((orphan) => toUnsavedFolder(orphan, describeUnready([orphan.node]))),
    ],
  };
}

/** Whether Kubernetes knows of all data on the nodes. */
export async function hasOnlyKnownData(run: CastleRun): Promise<boolean> {
  const found = await examineFolders(run, new Map(run.castle.nodes.map(({ name }) => [name, []])));
  return found !== undefined && found.orphans.length + found.unsaved.length === 0;
}

export function toUnsavedFolder(orphan: OrphanedFolder, { reason, hint }: Obstacle): Unsaved {
  return {
    name: describeOrphanedFolder(orphan),
    reason,
    hint: `${hint}; or, if you no longer need ${orphan.folder}, add it to backup.volumes.exclude`,
    orphan,
  };
}

/** Uses only the Talos API, and leaves out the nodes that do not respond to that. */
export async function searchNodes(
  run: CastleRun,
  kept: KeptFolders,
  accounted: Accounted,
): Promise<FolderFindings> {
  const nodes = run.castle.nodes.filter(({ name }) => kept.has(name));
  const found = await Promise.all(
    nodes.map((node) => searchNode(run, node, selectKnown(accounted, node.name, kept))),
  );
  return {
    orphans: found.flatMap(({ orphans }) => orphans),
    unsaved: found.flatMap(({ unsaved }) => unsaved),
  };
}

async function searchNode(run: CastleRun, node: CastleNode, known: KnownData): Promise<FolderFindings> {
  const { castle, signal } = run;
  const selection = castle.backup.volumes;
  const searching = withClusterAccess(run, async ({ clients }): Promise<FolderFindings> => {
    const client = await clients.trusted(node);
    const shares = await listDisklessMounts(client, { deadline: FIRST_CALL_TIMEOUT_MS, signal });
    const search = {
      node: node.name,
      known: { ...known, folders: [...known.folders, ...shares] },
      exclude: selection.exclude ?? [],
    };
    const settings = { deadline: CALL_TIMEOUT_MS, signal };
    const files: NodeFiles = {
      list: (folder) => listNodeEntries(client, folder, settings),
      hasAny: (folder) => hasNodeFiles(client, folder, settings),
    };
    try {
      const orphans = await searchOrphanedFolders(files, search);
      return { orphans: orphans.filter((orphan) => !wasExcluded(orphan, selection)), unsaved: [] };
    } catch (error) {
      if (!isFailure(error)) throw error;
      return { orphans: [], unsaved: [{ ...toObstacle(error), name: `any folder on ${node.name}` }] };
    }
  });
  return (await searching.catch(ignoreFailure)) ?? NO_FOLDERS;
}

function wasExcluded({ folder }: OrphanedFolder, selection: VolumeSelection): boolean {
  const claim = findFormerClaim(folder);
  return claim !== undefined && isExcluded({ claim: formatClaim(claim), storageClass: "" }, selection);
}

function selectKnown({ volumes, mounts = [] }: Accounted, node: string, kept: KeptFolders): KnownData {
  const own = volumes.filter(({ copies }) => copies?.flat().includes(node) ?? true);
  return {
    folders: [
      ...(kept.get(node) ?? []),
      ...own.flatMap(({ path }) => path ?? []),
      ...mounts.flatMap((mount) => ((mount.node ?? node) === node ? mount.path : [])),
    ],
    volumes: volumes.flatMap(({ path, volume }) => (path === undefined ? (volume ?? []) : [])),
  };
}
