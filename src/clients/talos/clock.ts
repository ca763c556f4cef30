import { callNode } from "./single-response.ts";
import { calls } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";
import { readNodeFile } from "./files.ts";
import { timeStatuses } from "./kinds.ts";
import { getResource } from "./resources.ts";

/**
 * Computes a node's time, to the second, from its boot time and uptime.
 * @throws CastleError talos/…
 */
export async function getNodeTime(
  client: TalosClient,
  settings: CallSettings = {},
): Promise<Date | undefined> {
  const [stat, uptime] = await Promise.all([
    callNode(client, calls.systemStat, {}, settings),
    readNodeFile(client, "/proc/uptime", settings),
  ]);
  const seconds = Number(stat.bootTime) + Number.parseFloat(uptime);
  return Number.isFinite(seconds) ? new Date(seconds * 1000) : undefined;
}

/**
 * How far a node's clock is ahead of this machine's, in milliseconds. Measured at the midpoint of the call, and
 * accurate to two seconds.
 * @throws CastleError talos/…
 */
export async function measureSkew(
  client: TalosClient,
  settings: CallSettings = {},
): Promise<number | undefined> {
  const sentAt = Date.now();
  const nodeTime = await getNodeTime(client, settings);
  return nodeTime === undefined ? undefined : nodeTime.getTime() - (sentAt + Date.now()) / 2;
}

/** How far this machine's clock is ahead, in milliseconds. Undefined unless a time server has set the node's. */
export async function measureOwnError(
  client: TalosClient,
  settings: CallSettings,
): Promise<number | undefined> {
  const { synced, syncDisabled } = (await getResource(client, timeStatuses, "node", settings))?.spec ?? {};
  const skew = synced === true && syncDisabled !== true ? await measureSkew(client, settings) : undefined;
  return skew && -skew;
}
