import { CastleError } from "../../support/errors/castle-error.ts";
import { calls } from "./calls.ts";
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
  for await (const { relativeName, modified, error } of client.stream(calls.list, { root: path }, settings)) {
    // A file may be deleted meanwhile.
    if (error.includes("no such file or directory")) continue;
    if (error !== "") throw new CastleError("talos/call-failed", { message: error });
    if (relativeName !== ".") times.set(relativeName, Number(modified));
  }
  return times;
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
