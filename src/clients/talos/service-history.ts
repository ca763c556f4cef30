import { callNode } from "./single-response.ts";
import { calls } from "./calls.ts";
import type { CallSettings, TalosClient } from "./client.ts";

export interface ServiceHistory {
  readonly state: string;
  /** When it entered that state; undefined if this predates the retained events. */
  readonly since: Date | undefined;
  /** When Talos last started it; a program that ends and is run again does not count as a new start. */
  readonly started: Date | undefined;
}

/**
 * A service's history; times are the node's own. A node keeps its last 64 events.
 * Undefined: the node has no such service. @throws CastleError talos/…
 */
export async function getServiceHistory(
  client: TalosClient,
  id: string,
  settings: CallSettings = {},
): Promise<ServiceHistory | undefined> {
  const answer = await callNode(client, calls.serviceList, {}, settings);
  const service = answer.services.find((one) => one.id === id);
  if (service === undefined) return undefined;
  const events = (service.events?.events ?? []).map(({ state, ts }) => ({
    state,
    at: ts === null ? undefined : new Date(Number(ts.seconds) * 1000 + ts.nanos / 1_000_000),
  }));
  const other = events.findLastIndex(({ state }) => state !== service.state);
  return {
    state: service.state,
    since: events[other + 1]?.at,
    started: events.findLast(({ state }) => state === "Starting")?.at,
  };
}
