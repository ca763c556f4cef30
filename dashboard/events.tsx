import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Mark } from "./marks.tsx";
import { formatClock, formatSeconds, place, type Span } from "./time.ts";
import type { DashboardEvent } from "../src/features/dashboard/documents.ts";

/** The number of events shown until the list is expanded. */
const FEW = 6;

export function eventKey({ at, kind, object, text }: DashboardEvent): string {
  return `${at} ${kind} ${object} ${text}`;
}

interface LaneProps {
  readonly events: readonly DashboardEvent[];
  readonly span: Span;
  readonly pointed: DashboardEvent | undefined;
  readonly onPoint: (event: DashboardEvent | undefined) => void;
}

/** Shows events of one kind on the time axis. Arrow keys move between them. */
export function Lane({ events, span, pointed, onPoint }: LaneProps): ComponentChildren {
  const current = events.find((event) => pointed !== undefined && eventKey(event) === eventKey(pointed));
  return (
    <div class="track lane" onKeyDown={moveFocus} onPointerLeave={() => onPoint(undefined)}>
      {events.toReversed().map((event) => {
        const begun = place(Date.parse(event.at), span);
        const ended = event.ongoing === true ? 100 : place(Date.parse(event.until ?? event.at), span);
        return (
          <button
            key={eventKey(event)}
            type="button"
            class={`event ${event.state} ${event.unwatched === true ? "unwatched" : ""}`}
            style={{ left: `min(${begun}%, 100% - 0.4rem)`, width: `${ended - begun}%` }}
            tabIndex={event === (current ?? events[0]) ? 0 : -1}
            aria-label={describe(event, span.to)}
            onPointerEnter={() => onPoint(event)}
            onFocus={() => onPoint(event)}
            onBlur={() => onPoint(undefined)}
          />
        );
      })}
    </div>
  );
}

const NEIGHBORS: Readonly<Record<string, "previousElementSibling" | "nextElementSibling">> = {
  ArrowLeft: "previousElementSibling",
  ArrowRight: "nextElementSibling",
};

function moveFocus(event: KeyboardEvent): void {
  const { key, target } = event;
  const neighbor = NEIGHBORS[key];
  const next = neighbor !== undefined && target instanceof Element ? target[neighbor] : null;
  if (!(next instanceof HTMLElement)) return;
  event.preventDefault();
  next.focus();
}

/** Shows an event as text. */
export function Moment({
  event,
  now,
}: {
  readonly event: DashboardEvent;
  readonly now: number;
}): ComponentChildren {
  const { at, object, text, state } = event;
  return (
    <>
      <time dateTime={at}>{formatClock(Date.parse(at))}</time> <Mark mood={state} /> <b>{object}</b> {text}
      <span class="quiet">{describeLength(event, now)}</span>
    </>
  );
}

function describe(event: DashboardEvent, now: number): string {
  return `${formatClock(Date.parse(event.at))} ${event.object} ${event.text}${describeLength(event, now)}`;
}

function describeLength({ at, until, ongoing, unwatched }: DashboardEvent, now: number): string {
  const begun = Date.parse(at);
  if (unwatched === true && until !== undefined) {
    return `, at some point before ${formatClock(Date.parse(until))} (no dashboard was open)`;
  }
  if (ongoing === true) return `, ongoing for ${formatSeconds((now - begun) / 1_000)}`;
  return until === undefined ? "" : `, ${formatSeconds((Date.parse(until) - begun) / 1_000)}`;
}

interface EventListProps {
  readonly events: readonly DashboardEvent[];
  readonly now: number;
  readonly pointed: string | undefined;
}

export function EventList({ events, now, pointed }: EventListProps): ComponentChildren {
  const [isWhole, setWhole] = useState(false);
  const shown = isWhole ? events : events.slice(0, FEW);
  return (
    <>
      <ol class="events">
        {shown.map((event) => (
          <li key={eventKey(event)} class={eventKey(event) === pointed ? "pointed-at" : ""}>
            <Moment event={event} now={now} />
          </li>
        ))}
      </ol>
      {events.length > FEW && (
        <button type="button" onClick={() => setWhole(!isWhole)}>
          {isWhole ? "Show fewer" : `Show all ${events.length}`}
        </button>
      )}
    </>
  );
}
