import { setTimeout as delay } from "node:timers/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { JournalLine } from "../../support/journal/journal.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { eventTime } from "../../clients/talos/event-time.ts";
import { type EventSettings, type MachineEvent, watchEvents } from "../../clients/talos/events.ts";
import type { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import type { CastleEvent } from "./documents.ts";

/** Milliseconds without an event after which a node has sent all past ones. */
const IDLE_TIMEOUT_MS = 700;
/** Milliseconds for a node to send its first event. */
const FIRST_EVENT_TIMEOUT_MS = 5_000;
/** Milliseconds between attempts to reach a node again. */
const RETRY_DELAY_MS = 1_000;

export interface NodeEvents {
  readonly events: readonly CastleEvent[];
  /** The id of the last event. */
  readonly last: string | undefined;
}

/** The last events of one node, oldest first; undefined if it does not respond. */
export async function nodeEvents(
  clients: NodeClients,
  node: CastleNode,
  { tail, signal }: { readonly tail: number; readonly signal: AbortSignal },
): Promise<NodeEvents | undefined> {
  const enough = new AbortController();
  let timer = setTimeout(() => enough.abort(), FIRST_EVENT_TIMEOUT_MS);
  const found: CastleEvent[] = [];
  let last: string | undefined;
  try {
    const client = await clients.trusted(node);
    // The stream does not mark the end of past events: a pause does.
    const settings: EventSettings = { tail, signal: AbortSignal.any([signal, enough.signal]) };
    for await (const event of watchEvents(client, settings)) {
      clearTimeout(timer);
      timer = setTimeout(() => enough.abort(), IDLE_TIMEOUT_MS);
      found.push(toCastleEvent(node.name, event));
      last = event.id;
    }
  } catch (error) {
    if (signal.aborted || !(error instanceof CastleError)) throw error;
    if (found.length === 0 && !enough.signal.aborted) return undefined;
  } finally {
    clearTimeout(timer);
  }
  return { events: found, last };
}

export interface FollowOptions {
  /** The id of the event after which to start. */
  readonly after: string | undefined;
  readonly signal: AbortSignal;
  readonly onEvent: (event: CastleEvent) => void;
}

/** Reports a node's events as they happen, also across its restarts, until the signal fires. */
export async function followNodeEvents(
  clients: NodeClients,
  node: CastleNode,
  { after, signal, onEvent }: FollowOptions,
): Promise<void> {
  let last = after;
  while (!signal.aborted) {
    try {
      const client = await clients.trusted(node);
      for await (const event of watchEvents(client, { after: last, signal })) {
        last = event.id;
        onEvent(toCastleEvent(node.name, event));
      }
    } catch (error) {
      if (!(error instanceof CastleError)) throw error;
      // After a restart the node no longer knows the event, and starts with new ones.
      if (error.code === "talos/call-failed" || error.code === "talos/not-found") last = undefined;
    }
    await delay(RETRY_DELAY_MS, undefined, { signal }).catch(() => undefined);
  }
}

/** The events of castle's own runs. */
export function journalEvents(lines: readonly JournalLine[]): readonly CastleEvent[] {
  const titles = new Map<string, string>();
  return lines.flatMap((line) => {
    if (line.type === "started") titles.set(line.id, line.title);
    const text = formatJournalLine(line, "id" in line ? (titles.get(line.id) ?? line.id) : "");
    return text === undefined ? [] : [{ at: line.at, from: "castle", type: line.type, text }];
  });
}

/** Sorts by time; events of the same moment keep their order. */
export function sortEvents(found: readonly CastleEvent[]): readonly CastleEvent[] {
  return found.toSorted((left, right) => Date.parse(left.at) - Date.parse(right.at));
}

function formatJournalLine(line: JournalLine, title: string): string | undefined {
  switch (line.type) {
    case "run-started":
      return `castle ${line.verb} started`;
    case "run-ended":
      return `castle ${line.verb} ${line.outcome}${line.error === undefined ? "" : `: ${line.error}`}`;
    case "started":
      return line.parent === undefined ? title : undefined;
    case "finished": {
      const detail = line.detail === undefined ? "" : ` (${line.detail})`;
      const outcome = line.incomplete === true ? "incomplete after" : "done in";
      return `${title}: ${outcome} ${(line.milliseconds / 1000).toFixed(1)}s${detail}`;
    }
    case "failed":
      return `${title}: failed, ${line.error}`;
    case "skipped":
      return `${line.title}: skipped, ${line.reason}`;
    case "warning":
      return line.message;
    case "progress":
      return undefined;
    default:
      return line satisfies never;
  }
}

function toCastleEvent(from: string, { id, type, text }: MachineEvent): CastleEvent {
  return { at: (eventTime(id) ?? new Date(0)).toISOString(), from, type, text };
}
