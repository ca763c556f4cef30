import { posix } from "node:path";
import { isFailure } from "../../../support/errors/failure.ts";
import type { CastleRun } from "../../../cluster/infrastructure/castle-run.ts";
import type { NodeClients } from "../../../cluster/infrastructure/node-clients.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { getAt } from "../../../spec/config-tree.ts";
import { isContainer } from "../../../spec/driver.ts";
import { listUserPatches } from "../../../spec/patch-translation.ts";
import type { TalosClient } from "../../../clients/talos/client.ts";
import { readModifiedTimes, readNodeFile } from "../../../clients/talos/files.ts";
import { listSurvivingMounts } from "../../../cluster/backup/loss/disk-layout.ts";
import type { RestoreTargets, SurveyedNode } from "../survey-nodes.ts";

const EPHEMERAL = "/var";

export interface DiskSurvey extends RestoreTargets, Pick<CastleRun, "castle" | "signal"> {
  readonly clients: NodeClients;
  /** The nodes without a machine whose data disks are gone too. */
  readonly blank: readonly string[];
}

/** What a folder will have after the restore. `content` is undefined if it is gone by then, or if that is unknown. */
export interface FolderReading<T> {
  readonly content?: T | undefined;
  /** Why it is unknown. */
  readonly problem?: string;
}

interface FolderReader<T> {
  readonly read: (client: TalosClient, names: readonly string[]) => Promise<T | undefined> | T;
  /** Whether this content shows that the right disk is there, however it is mounted. */
  readonly isExpected?: (content: T) => boolean;
}

export async function readFolder<T>(
  { castle, clients, signal, wipes, blank }: DiskSurvey,
  { node, state }: SurveyedNode,
  path: string,
  { read, isExpected }: FolderReader<T>,
): Promise<FolderReading<T>> {
  const disk = findMountPoint(castle, node, path);
  const isNew = state === "empty" || state === "missing";
  const isWiped = isNew || wipes.get(node.name)?.includes("EPHEMERAL") === true;
  if (blank.includes(node.name) || (isWiped && disk === EPHEMERAL)) return {};
  if (isNew) return { problem: `${node.name} mounts ${disk} only after the restore` };
  if (state !== "configured") return { problem: `${node.name} does not respond` };
  try {
    const client = await clients.trusted(node);
    // Talos' own list fails on the mounts of a storage system that is down.
    const isMounted = (await readNodeFile(client, "/proc/mounts", { signal })).includes(` ${disk} `);
    const names = await readModifiedTimes(client, path, { signal }).catch(ignoreMissing);
    const content = names && (await read(client, [...names.keys()]));
    if (isMounted || (!isWiped && content !== undefined && isExpected?.(content) === true))
      return { content };
    return { problem: `${disk} is not mounted on ${node.name}` };
  } catch (error) {
    if (!isFailure(error)) throw error;
    return { problem: `${path} on ${node.name} is not readable (${error.message})` };
  }
}

function findMountPoint(castle: Castle, node: CastleNode, path: string): string {
  const documents = listUserPatches(castle, node).map(({ content }) => content);
  const layout = { node, documents, isLive: false, isOnSystemDisk: new Map() };
  const [volume = EPHEMERAL, name] = /^\/var\/mnt\/([^/]+)/.exec(path) ?? [];
  const isDirectory = documents.some(
    (one) => getAt(one, "name") === name && getAt(one, "volumeType") === "directory",
  );
  if (isDirectory || isContainer(castle, node)) return EPHEMERAL;
  const mounts = listSurvivingMounts(castle, layout, undefined).map((mount) => posix.resolve(mount));
  return mounts.find((mount) => `${path}/`.startsWith(`${mount}/`)) ?? volume;
}

export function ignoreMissing(error: unknown): undefined {
  if (isFailure(error) && /no such file or directory|not a directory/.test(error.message)) return undefined;
  throw error;
}
