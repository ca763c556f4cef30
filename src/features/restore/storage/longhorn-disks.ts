import { posix } from "node:path";
import pMap from "p-map";
import { z } from "zod";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { flag, text } from "../../../clients/kubernetes/model/meta.ts";
import { parseJson } from "../../../support/json.ts";
import type { TalosClient } from "../../../clients/talos/client.ts";
import { listNodeFolder, readModifiedTimes, readNodeFile } from "../../../clients/talos/files.ts";
import type { SurveyedNode } from "../survey-nodes.ts";
import { DEFAULT_PATH, type LonghornNode, type LonghornObjects } from "./longhorn-objects.ts";
import { type DiskSurvey, type FolderReading, ignoreMissing, readFolder } from "./node-folders.ts";

const USER_VOLUMES = "/var/mnt";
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
  /** The time of its last write, in seconds. 0 if it has no head file. */
  readonly modified: number;
  /** The same at the first reading. It differs if a pod still writes. */
  readonly firstModified: number;
}

export interface LonghornDisk
  extends FolderReading<{ readonly uuid: string; readonly folders: readonly ReplicaFolder[] }> {
  readonly node: string;
  readonly path: string;
}

/**
 * Reads the disks of these Longhorn nodes. Any node may also have a disk at the path of another's, at the default path,
 * or on a user volume.
 * @param known the nodes that the backup has
 */
export async function readLonghornDisks(
  survey: DiskSurvey,
  { nodes, defaultPath = DEFAULT_PATH }: LonghornObjects,
  known: readonly string[],
): Promise<readonly LonghornDisk[]> {
  const uuids = new Set(
    nodes.flatMap(({ status }) =>
      Object.values(status.diskStatus ?? {}).flatMap((one) => one.diskUUID || []),
    ),
  );
  const read = async (surveyed: SurveyedNode, path: string) => {
    const node = surveyed.node.name;
    let hasConfig = false;
    const reading = await readFolder(survey, surveyed, posix.resolve(path), {
      read: async (client, names) => {
        hasConfig = names.includes(DISK_CONFIG);
        return hasConfig ? readDisk(client, node, path, survey.signal) : undefined;
      },
      // Longhorn also sets up the bare folder of a disk that is not mounted.
      isExpected: (content) => uuids.has(content?.uuid ?? ""),
    });
    return { ...reading, node, path, surveyed, hasConfig };
  };
  const perNode = survey.nodes.map(async (surveyed) => {
    const { name } = surveyed.node;
    const own = listPaths(nodes.filter(({ metadata }) => metadata.name === name));
    // The last spelling of a path counts. To Longhorn, a folder is an orphan unless its Replica spells the path as its Node does.
    const all = [...(await listUserVolumes(survey, surveyed)), ...listPaths(nodes), defaultPath, ...own];
    const paths = new Map(all.map((path) => [posix.resolve(path), path]));
    const found = await Promise.all([...paths.values()].map((path) => read(surveyed, path)));
    const isUnknown = !known.includes(name) && surveyed.state === "unreachable";
    return found.filter(({ path, hasConfig }) => hasConfig || own.includes(path) || isUnknown);
  });
  return readLaggingAgain((await Promise.all(perNode)).flat(), ({ surveyed, path }) => read(surveyed, path));
}

/** While pods write, a folder may be behind only because it was read earlier, or because its node's clock is. */
function readLaggingAgain<Disk extends LonghornDisk>(
  disks: readonly Disk[],
  read: (disk: Disk) => Promise<LonghornDisk>,
): Promise<readonly LonghornDisk[]> {
  const all = listFolders(disks);
  const isLagging = ({ volume, modified }: ReplicaFolder) =>
    all.some((other) => other.volume === volume && other.modified > modified);
  return Promise.all(
    disks.map(async (disk) => {
      const first = listFolders([disk]);
      if (!first.some(isLagging)) return disk;
      const again = await read(disk);
      const folders = listFolders([again]).map((folder) => {
        const earlier = first.find(({ place }) => place.dataDirectoryName === folder.place.dataDirectoryName);
        return { ...folder, firstModified: earlier?.modified ?? 0 };
      });
      return { ...again, content: again.content && { ...again.content, folders } };
    }),
  );
}

export function listFolders(disks: readonly LonghornDisk[]): readonly ReplicaFolder[] {
  return disks.flatMap(({ content }) => content?.folders ?? []);
}

export function listPaths(nodes: readonly LonghornNode[]): readonly string[] {
  return nodes
    .flatMap(({ spec }) => Object.values(spec.disks ?? {}))
    .flatMap(({ path, diskType }) => (diskType === "block" ? [] : path));
}

async function listUserVolumes({ clients, signal }: DiskSurvey, { node, state }: SurveyedNode) {
  if (state !== "configured") return [];
  const names = await clients
    .trusted(node)
    .then((client) => listNodeFolder(client, USER_VOLUMES, { signal }))
    .catch(ignoreFailure);
  return (names ?? []).map((name) => `${USER_VOLUMES}/${name}`);
}

export function describeUnlistedNodes(survey: DiskSurvey, nodes: readonly LonghornNode[]): readonly string[] {
  const names = new Set(nodes.flatMap((one) => (listPaths([one]).length > 0 ? one.metadata.name : [])));
  for (const { node } of survey.nodes) names.delete(node.name);
  if (names.size === 0) return [];
  return [
    `castle.yaml lacks Longhorn's nodes ${[...names].join(", ")}, so castle cannot read their replicas, and no volume uses them. If such a machine still exists, add it to castle.yaml first.`,
  ];
}

async function readDisk(client: TalosClient, nodeID: string, diskPath: string, signal: AbortSignal) {
  const readJson = async <T>(path: string, shape: z.ZodType<T>) => {
    const content = await readNodeFile(client, posix.join(diskPath, path), { signal }).catch(ignoreMissing);
    return shape.safeParse(parseJson(content ?? "")).data;
  };
  const diskID = (await readJson(DISK_CONFIG, configShape))?.diskUUID ?? "";
  const root = posix.join(diskPath, "replicas");
  const names = [...((await readModifiedTimes(client, root, { signal }).catch(ignoreMissing))?.keys() ?? [])];
  const folders = await pMap(
    names,
    async (name): Promise<readonly ReplicaFolder[]> => {
      const volume = FOLDER_NAME.exec(name)?.[1];
      if (volume === undefined) return [];
      const times = await readModifiedTimes(client, `${root}/${name}`, { signal }).catch(ignoreMissing);
      if (times === undefined || times.size === 0) return [];
      // After the times, so that a rebuild that has just begun does not count as a write.
      const meta = await readJson(`replicas/${name}/volume.meta`, metaShape);
      // A snapshot may have replaced the head file in between.
      const heads = [...times].flatMap(([file, time]) => (/^volume-head-\d+\.img$/.test(file) ? time : []));
      const modified = Math.max(0, ...heads);
      const place = { nodeID, diskID, diskPath, dataDirectoryName: name };
      return [
        { volume, place, meta: heads.length > 0 ? meta : undefined, modified, firstModified: modified },
      ];
    },
    { concurrency: PARALLEL_READS },
  );
  return { uuid: diskID, folders: folders.flat() };
}
