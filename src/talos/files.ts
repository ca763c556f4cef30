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
