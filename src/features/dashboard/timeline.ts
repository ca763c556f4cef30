import { groupBy } from "es-toolkit";
import type { Fact } from "../../formats/home/dashboard-history.ts";
import { subjectOf } from "./facts.ts";
import { minuteOf, type Samples } from "./samples.ts";
import { DAY_MS, MINUTE_MS } from "../../support/units.ts";
import type { DashboardEvent, DashboardRun } from "./documents.ts";

interface Witnessed {
  readonly facts: readonly Fact[];
  /** Used to determine when a dashboard was open. */
  readonly samples: Samples;
  readonly runs: readonly DashboardRun[];
}

/** The object name used in events. */
export const API_OBJECT = "Kubernetes API";

/** After a gap of this length, the exact time of a change is treated as unknown. */
const PAUSE_MINUTES = 3;
/** Milliseconds. */
const SEEN_LATE_MS = 5_000;
const RUN_STATES = { done: "good", failed: "bad", killed: "warning", running: "working" } as const;

const RELEASES = new Set(["publish", "rollback"]);

/** The events of the last day, the newest first. */
export function describeEvents(witnessed: Witnessed, now: Date): readonly DashboardEvent[] {
  const yesterday = now.getTime() - DAY_MS;
  return [...witnessed.runs.map(describeRun), ...joinSimultaneous(describeFacts(witnessed))]
    .filter(({ at, until = at, ongoing }) => ongoing === true || Date.parse(until) > yesterday)
    .toSorted((one, other) => other.at.localeCompare(one.at));
}

/** The maximum number of objects listed in an event. */
const MAX_NAMED = 5;

/** Merges identical, simultaneous events of several objects. */
function joinSimultaneous(events: readonly DashboardEvent[]): readonly DashboardEvent[] {
  const groups = groupBy(events, (event) => JSON.stringify({ ...event, object: "" }));
  return Object.values(groups).flatMap((group) => {
    const [first] = group;
    if (first === undefined) return [];
    const names = group.map(({ object }) => object);
    const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : "";
    return [{ ...first, object: `${names.slice(0, MAX_NAMED).join(", ")}${more}` }];
  });
}

function describeRun({ verb, started, ended, state, error }: DashboardRun): DashboardEvent {
  const outcome = state === "killed" ? "interrupted" : state;
  return {
    at: started,
    until: ended,
    ...(state === "running" ? { ongoing: true } : {}),
    kind: RELEASES.has(verb) ? "release" : "run",
    object: `castle ${verb}`,
    text: error === undefined ? outcome : `failed: ${error}`,
    state: RUN_STATES[state],
  };
}

function describeFacts({ facts, samples, runs }: Witnessed): readonly DashboardEvent[] {
  const minutes = [...samples.keys()].toSorted((one, other) => one - other);
  const latest = new Map<string, Fact>();
  const lasting = new Map<string, DashboardEvent>();
  const events: DashboardEvent[] = [];
  for (const fact of facts) {
    const { at } = fact;
    const subject = subjectOf(fact);
    const before = latest.get(subject);
    latest.set(subject, fact);
    const open = lasting.get(subject);
    if (open !== undefined) {
      const { ongoing: _, ...ended } = open;
      events.push({ ...ended, until: at });
      lasting.delete(subject);
    }
    const told = describeFact(fact, before);
    if (told === undefined) continue;
    const { lasts, ...event } = told;
    const isOwn = event.kind === "machine" && event.state === "bad" && isDuringRun(at, runs);
    const state = isOwn ? "working" : event.state;
    if (lasts) lasting.set(subject, { ...event, at, ongoing: true, state });
    else events.push({ ...event, ...(before === undefined ? { at } : findMoment(at, minutes)), state });
  }
  return [...events, ...lasting.values()];
}

interface Told extends Pick<DashboardEvent, "kind" | "object" | "text" | "state"> {
  /** The event continues until the next fact with the same subject. */
  readonly lasts: boolean;
}

/** Undefined if the fact is not an event: an initial state or a recovery. */
function describeFact({ kind, object, value, text = "" }: Fact, before: Fact | undefined): Told | undefined {
  switch (kind) {
    case "leader":
    case "vip":
      if (before === undefined) return undefined;
      return {
        kind,
        object: value,
        text: `${kind === "leader" ? "became the etcd leader" : "took over the VIP"} (previously ${before.value})`,
        state: "info",
        lasts: false,
      };
    case "api":
      if (value === "answers") return undefined;
      return { kind: "finding", object: API_OBJECT, text: "not responding", state: "bad", lasts: true };
    case "power":
      if (value === "running" || (before === undefined && value === "missing")) return undefined;
      if (value === "missing") {
        return { kind: "machine", object, text: "deleted", state: "bad", lasts: false };
      }
      return { kind: "machine", object, text: "off", state: "bad", lasts: true };
    case "boot":
      return { kind: "machine", object, text: "started", state: "info", lasts: false };
    case "release":
      if (before === undefined) return undefined;
      return {
        kind: "release",
        object,
        text: `${value} (previously ${before.value})`,
        state: "good",
        lasts: false,
      };
    case "finding":
      if (value === "") return undefined;
      return {
        kind: "finding",
        object,
        text,
        state: value === "critical" ? "bad" : "warning",
        lasts: true,
      };
    default:
      return kind satisfies never;
  }
}

/** After a gap in polling, a change may have happened at any time during the gap. */
function findMoment(
  at: string,
  minutes: readonly number[],
): Pick<DashboardEvent, "at" | "until" | "unwatched"> {
  const minute = minuteOf(new Date(at));
  const looked = minutes.findLast((one) => one < minute);
  if (looked === undefined || minute - looked <= PAUSE_MINUTES) return { at };
  return { at: new Date((looked + 1) * MINUTE_MS).toISOString(), until: at, unwatched: true };
}

/** castle switches machines off and on itself, and the dashboard may see it a moment after the run has ended. */
function isDuringRun(at: string, runs: readonly DashboardRun[]): boolean {
  const seen = new Date(Date.parse(at) - SEEN_LATE_MS).toISOString();
  return runs.some(({ started, ended }) => started <= at && (ended === undefined || seen <= ended));
}
