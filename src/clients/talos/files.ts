import { CastleError } from "../../support/errors/castle-error.ts";
import { calls, type FileResponse } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";

/** Lists the names in a folder on a node. @throws CastleError talos/… */
export async function listNodeFolder(
  client: TalosClient,
  path: string,
  settings: CallSettings = {},
): Promise<readonly string[]> {
  const names: string[] = [];
  for await (const { relativeName } of client.stream(calls.list, { root: path }, settings)) {
    if (relativeName !== ".") names.push(relativeName);
  }
  return names;
}

/**
 * The same names, each with the time of its last change in seconds since 1970.
 * @throws CastleError talos/…, also if the list is incomplete
 */
export async function readModifiedTimes(
  client: TalosClient,
  path: string,
  settings: CallSettings = {},
): Promise<ReadonlyMap<string, number>> {
  const times = new Map<string, number>();
  for await (const { relativeName, modified } of walk(client, { root: path }, settings))
    times.set(relativeName, Number(modified));
  return times;
}

export interface NodeEntry {
  readonly name: string;
  readonly isFolder: boolean;
  /** It is a file that is not empty. */
  readonly hasData: boolean;
}

/** Lists what is in a folder on a node. @throws CastleError talos/…, also if the list is incomplete */
export async function listNodeEntries(
  client: TalosClient,
  path: string,
  settings: CallSettings = {},
): Promise<readonly NodeEntry[]> {
  const entries: NodeEntry[] = [];
  for await (const file of walk(client, { root: path }, settings))
    entries.push({ name: file.relativeName, isFolder: file.isDir, hasData: hasData(file) });
  return entries;
}

/** Whether there is a file that is not empty, at any depth. @throws CastleError talos/… */
export async function hasNodeFiles(
  client: TalosClient,
  path: string,
  settings: CallSettings = {},
): Promise<boolean> {
  for await (const file of walk(client, { root: path, recurse: true }, settings))
    if (hasData(file)) return true;
  return false;
}

function hasData({ isDir, link, size }: FileResponse): boolean {
  return !isDir && link === "" && Number(size) > 0;
}

async function* walk(
  client: TalosClient,
  request: { readonly root: string; readonly recurse?: boolean },
  settings: CallSettings,
): AsyncGenerator<FileResponse> {
  for await (const file of client.stream(calls.list, request, settings)) {
    // A file may be deleted meanwhile.
    if (file.error.includes("no such file or directory")) continue;
    if (file.error !== "") throw new CastleError("talos/call-failed", { message: file.error });
    if (file.relativeName !== ".") yield file;
  }
}

/**
 * Reads a file on a node as text, including virtual files such as /proc/net/arp.
 * @throws CastleError talos/…
 */
export async function readNodeFile(
  client: TalosClient,
  path: string,
  settings: CallSettings = {},
): Promise<string> {
  const chunks: Buffer[] = [];
  for await (const { bytes } of client.stream(calls.read, { path }, settings)) chunks.push(bytes);
  return Buffer.concat(chunks).toString("utf8");
}
