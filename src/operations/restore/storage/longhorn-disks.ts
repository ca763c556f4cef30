import { posix } from "node:path";
import { z } from "zod";
import { flag, text } from "../../../kubernetes/model/meta.ts";
import { mapLimit } from "../../../support/map-limit.ts";
import type { TalosClient } from "../../../talos/client.ts";
import { readModifiedTimes, readNodeFile } from "../../../talos/files.ts";
import type { LonghornObjects } from "./longhorn-objects.ts";
import { type DiskSurvey, type FolderReading, ignoreMissing, readFolder } from "./node-folders.ts";

const DEFAULT_PATH = "/var/lib/longhorn";
const DISK_CONFIG = "longhorn-disk.cfg";
const FOLDER_NAME = /^(.+)-[a-zA-Z\d]{8}$/;
const PARALLEL_READS = 8;

const configShape = z.object({ diskUUID: z.string() });
const metaShape = z.object({
  Size: z.number(),
  /** The latest snapshot. A rebuild takes one. */
  Parent: text,
  /** The replica is open, or was not closed. */
  Dirty: flag,
  Rebuilding: flag,
  Encrypted: flag,
  Error: text,
});

export interface ReplicaFolder {
  readonly volume: string;
  /** The fields with which a Replica names it. */
  readonly place: Readonly<Record<"nodeID" | "diskID" | "diskPath" | "dataDirectoryName", string>>;
  /** Undefined if its volume.meta is missing or damaged. */
  readonly meta: z.infer<typeof metaShape> | undefined;
  /** The time of its last write, in seconds. */
  readonly modified: number;
}

export interface LonghornDisk
  extends FolderReading<{ readonly uuid: string; readonly folders: readonly ReplicaFolder[] }> {
  readonly node: string;
  readonly path: string;
}

/** Reads the disks that the backup names. A node that it does not know may have any of these, or the default one. */
export async function readLonghornDisks(
  survey: DiskSurvey,
  { nodes }: LonghornObjects,
  known: readonly string[],
): Promise<readonly LonghornDisk[]> {
  const listPaths = (owners: typeof nodes) =>
    owners
      .flatMap(({ spec }) => Object.values(spec.disks ?? {}))
      .flatMap(({ path, diskType }) => (diskType === "block" ? [] : path));
  const all = [...listPaths(nodes), DEFAULT_PATH];
  const uuids = new Set(
    nodes.flatMap(({ status }) =>
      Object.values(status.diskStatus ?? {}).flatMap((one) => one.diskUUID || []),
    ),
  );
  const disks = survey.nodes.flatMap((surveyed) => {
    const node = surveyed.node.name;
    const own = listPaths(nodes.filter(({ metadata }) => metadata.name === node));
    // Where the backup has no disk, one may have been added since. Its absence is no problem.
    const paths = new Map([...all, ...own].map((path) => [posix.resolve(path), path]));
    return [...paths.values()].map(async (path): Promise<readonly LonghornDisk[]> => {
      const reading = await readFolder(survey, surveyed, path, {
        read: async (client, names) =>
          names.includes(DISK_CONFIG) ? readDisk(client, node, path, survey.signal) : undefined,
        // Longhorn also sets up the bare folder of a disk that is not mounted.
        isExpected: (content) => uuids.has(content?.uuid ?? ""),
      });
      const isNeeded = own.includes(path) || (!known.includes(node) && surveyed.state === "unreachable");
      return isNeeded || reading.content !== undefined ? [{ ...reading, node, path }] : [];
    });
  });
  return (await Promise.all(disks)).flat();
}

async function readDisk(client: TalosClient, nodeID: string, diskPath: string, signal: AbortSignal) {
  const readJson = async <T>(path: string, shape: z.ZodType<T>) => {
    const content = await readNodeFile(client, posix.join(diskPath, path), { signal }).catch(ignoreMissing);
    try {
      return shape.parse(JSON.parse(content ?? ""));
    } catch {
      return undefined;
    }
  };
  const diskID = (await readJson(DISK_CONFIG, configShape))?.diskUUID ?? "";
  const root = posix.join(diskPath, "replicas");
  const names = [...((await readModifiedTimes(client, root, { signal }).catch(ignoreMissing))?.keys() ?? [])];
  const folders = await mapLimit(names, PARALLEL_READS, async (name): Promise<readonly ReplicaFolder[]> => {
    const volume = FOLDER_NAME.exec(name)?.[1];
    if (volume === undefined) return [];
    const meta = await readJson(`replicas/${name}/volume.meta`, metaShape);
    const times = await readModifiedTimes(client, `${root}/${name}`, { signal }).catch(ignoreMissing);
    if (times === undefined || times.size === 0) return [];
    // A snapshot may have replaced the head file in between.
    const heads = [...times].flatMap(([file, time]) => (/^volume-head-\d+\.img$/.test(file) ? time : []));
    const place = { nodeID, diskID, diskPath, dataDirectoryName: name };
    return [{ volume, place, meta: heads.length > 0 ? meta : undefined, modified: Math.max(0, ...heads) }];
  });
  return { uuid: diskID, folders: folders.flat() };
}
