import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Chart } from "./chart.tsx";
import { EventList, eventKey, Lane, Moment } from "./events.tsx";
import { Card } from "./marks.tsx";
import { formatClock, place, type Span } from "./time.ts";
import type {
  DashboardChart,
  DashboardEvent,
  DashboardEventKind,
} from "../src/features/dashboard/documents.ts";

const KINDS: Readonly<Record<DashboardEventKind, string>> = {
  run: "Commands",
  release: "Releases",
  machine: "Machines",
  leader: "etcd leader",
  vip: "VIP",
  finding: "Findings",
};
const ALL_KINDS = ["run", "release", "machine", "leader", "vip", "finding"] as const;
const HOUR_MS = 3_600_000;
/** How often the axis advances. Smaller steps are not visible and would only cause redraws. */
const AXIS_STEP_MS = 10_000;
/** The possible axis lengths and their tick intervals, in hours. */
const SPANS = [
  { hours: 1, mark: 0.25 },
  { hours: 2, mark: 0.5 },
  { hours: 3, mark: 1 },
  { hours: 6, mark: 2 },
  { hours: 12, mark: 3 },
  { hours: 24, mark: 6 },
] as const;
const DAY = SPANS[5];

interface LastDayProps {
  readonly events: readonly DashboardEvent[];
  readonly charts: readonly DashboardChart[];
  readonly now: number;
}

/** Shows events and charts on a shared time axis. Clicking a kind filters the events. */
export function LastDay({ events, charts, now }: LastDayProps): ComponentChildren {
  const [kind, setKind] = useState<DashboardEventKind>();
  const [pointed, setPointed] = useState<DashboardEvent>();
  const [cursor, setCursor] = useState<number>();
  const { hours, mark } = chooseSpan(events, charts, now);
  const to = Math.ceil(now / AXIS_STEP_MS) * AXIS_STEP_MS;
  const span: Span = { from: to - hours * HOUR_MS, to };
  const kinds = ALL_KINDS.filter((one) => events.some((event) => event.kind === one));
  const shown = kind === undefined ? events : events.filter((event) => event.kind === kind);
  return (
    <Card title={hours === 1 ? "Last hour" : `Last ${hours} hours`}>
      {/* Hovering is optional: the list below has the same information. */}
      <div class="axis-rows" onPointerLeave={() => setCursor(undefined)}>
        {kinds.map((one) => (
          <div key={one} class={kind === undefined || kind === one ? "row" : "row dim"}>
            <button
              type="button"
              class="kind"
              aria-pressed={kind === one}
              onClick={() => setKind(kind === one ? undefined : one)}
            >
              {KINDS[one]}
            </button>
            <Lane
              events={events.filter((event) => event.kind === one)}
              span={span}
              onPoint={setPointed}
              pointed={pointed}
            />
          </div>
        ))}
        <div class="pointed">{pointed !== undefined && <Moment event={pointed} now={now} />}</div>
        {charts.map((chart) => (
          <Chart key={chart.kind} chart={chart} span={span} cursor={cursor} onCursor={setCursor} />
        ))}
        <div class="row ticks" aria-hidden="true">
          <span />
          <div class="track">
            {listMarks(span, mark * HOUR_MS).map((at) => (
              <span key={at} style={{ left: `${place(at, span)}%` }}>
                {formatClock(at)}
              </span>
            ))}
          </div>
        </div>
      </div>
      <EventList key={kind} events={shown} now={now} pointed={pointed && eventKey(pointed)} />
    </Card>
  );
}

/** Chooses the shortest span that covers all data. */
function chooseSpan(
  events: readonly DashboardEvent[],
  charts: readonly DashboardChart[],
  now: number,
): (typeof SPANS)[number] {
  const times = [...events.map(({ at }) => at), ...charts.map(({ from }) => from)].map((at) =>
    Date.parse(at),
  );
  const first = Math.min(now, ...times);
  return SPANS.find(({ hours }) => now - first <= hours * HOUR_MS) ?? DAY;
}

/** Lists the tick times. The last tick is omitted if its label would not fit. */
function listMarks({ from, to }: Span, step: number): readonly number[] {
  const first = Math.ceil(from / step) * step;
  return Array.from({ length: 4 }, (_, index) => first + index * step).filter((at) => at < to - step / 2);
}
