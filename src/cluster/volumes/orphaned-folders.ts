/* Data on a node that Kubernetes does not know of, such as the folder of a claim that a restore of etcd has removed. */
import { posix } from "node:path";
import pMap from "p-map";
import type { NodeEntry } from "../../clients/talos/files.ts";
import { type Claim, formatClaim, parseClaim } from "../../manifests/platform/storage/layout.ts";
import { DISK_PATH } from "../../formats/cluster/data-disk.ts";
import { matchesPattern } from "../../support/pattern.ts";
import { sha256 } from "../../support/sha256.ts";
import type { OrphanedFolder } from "../infrastructure/effects.ts";
import { isBelow } from "./locations.ts";
import { SYSTEM_FOLDER } from "./system-folders.ts";

/** What is accounted for on a node. */
export interface KnownData {
  readonly folders: readonly string[];
  /** The PersistentVolumes that name no path. Their drivers use the name for a folder. */
  readonly volumes: readonly string[];
}

export interface NodeFiles {
  readonly list: (folder: string) => Promise<readonly NodeEntry[]>;
  /** Whether the folder has a file at any depth. */
  readonly hasAny: (folder: string) => Promise<boolean>;
}

interface Search {
  readonly node: string;
  readonly known: KnownData;
  /** The entries of `backup.volumes.exclude`, of which the paths count. */
  readonly exclude: readonly string[];
}

/** They belong to Talos, but applications have folders in them. */
const ROOTS = new Set(["/var", "/var/lib", "/var/local", "/var/mnt"]);
/** Talos extensions keep their state here. A workload's `hostPath` in one of them is data all the same. */
const EXTENSION_FOLDER = /^\/var\/lib\/(?:iscsi|nfs|tailscale)$/;
/** local-path-provisioner adds the claim: pvc-UID_NAMESPACE_NAME. */
const PROVISIONED = /^(pvc-[\da-f-]{36})(?:_([^_]+)_([^_]+)$)?/;
const LONGHORN = { defaultDisk: "/var/lib/longhorn", marker: "longhorn-disk.cfg" };
const PARALLEL_READS = 8;

/**
 * Searches a node below /var for files outside the system's folders and the known ones. A folder is split only to leave
 * out a known one, or to tell volumes apart. For example, the result is /var/media/music if /var/media/films has a
 * claim, and otherwise /var/media.
 * @throws CastleError talos/…
 */
export function searchOrphanedFolders(
  files: NodeFiles,
  { node, known, exclude }: Search,
): Promise<readonly OrphanedFolder[]> {
  const excluded = exclude.flatMap((entry) => (entry.startsWith("/") ? posix.resolve(entry) : []));
  const skipped = [DISK_PATH, ...known.folders, ...excluded];
  const isSkipped = (path: string) =>
    SYSTEM_FOLDER.test(path) ||
    EXTENSION_FOLDER.test(path) ||
    isBelow({ path }, skipped) ||
    excluded.some((pattern) => matchesPattern(path, pattern)) ||
    known.volumes.includes(PROVISIONED.exec(posix.basename(path))?.[1] ?? "");
  const isSplit = (folder: string, subfolders: readonly string[]) =>
    ROOTS.has(folder) ||
    skipped.some((path) => isBelow({ path }, [folder])) ||
    subfolders.some((name) => PROVISIONED.test(name) || isSkipped(`${folder}/${name}`));

  const search = async (folder: string): Promise<readonly OrphanedFolder[]> => {
    if (isSkipped(folder)) return [];
    const entries = await files.list(folder);
    const subfolders = entries.flatMap(({ name, isFolder }) => (isFolder ? name : []));
    if (folder === LONGHORN.defaultDisk || entries.some(({ name }) => name === LONGHORN.marker))
      return subfolders.includes("replicas") ? searchReplicas(`${folder}/replicas`) : [];
    const hasOwnFiles = entries.some(({ name, hasData }) => hasData && !isSkipped(`${folder}/${name}`));
    if (!isSplit(folder, subfolders))
      return hasOwnFiles || (subfolders.length > 0 && (await files.hasAny(folder))) ? [{ node, folder }] : [];
    const below = await pMap(subfolders, (name) => search(`${folder}/${name}`), {
      concurrency: PARALLEL_READS,
    });
    return [...(hasOwnFiles ? [{ node, folder, except: subfolders }] : []), ...below.flat()];
  };
  // A replica's folder is pvc-UID-SUFFIX. The rest of a Longhorn disk is programs, logs, and images.
  const searchReplicas = async (folder: string) => {
    const replicas = (await files.list(folder)).filter(
      ({ name, isFolder }) => isFolder && PROVISIONED.test(name),
    );
    return (
      await pMap(replicas, ({ name }) => search(`${folder}/${name}`), { concurrency: PARALLEL_READS })
    ).flat();
  };
  return search("/var");
}

/** The claim for which a provisioner has created the folder, if its name tells. */
export function findFormerClaim(folder: string): Claim | undefined {
  const [, , namespace, name] = PROVISIONED.exec(posix.basename(folder)) ?? [];
  return namespace === undefined ? undefined : parseClaim(`${namespace}/${name}`);
}

/** The claim as which a backup lists the folder, such as default/photos-1a2b3c4d. The former one may have other data by now. */
export function nameOrphanedFolder({ node, folder }: OrphanedFolder): string {
  const { namespace = "default", name = posix.basename(folder) } = findFormerClaim(folder) ?? {};
  const start = name.toLowerCase().slice(0, 40);
  const words = start.match(/[a-z\d]+/g) ?? [];
  return formatClaim({ namespace, name: [...words, sha256(`${node}:${folder}`).slice(0, 8)].join("-") });
}
