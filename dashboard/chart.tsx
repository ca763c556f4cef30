import type { ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import { formatClock, place, type Span } from "./time.ts";
import type { DashboardChart } from "../src/features/dashboard/documents.ts";

const TITLES: Readonly<Record<DashboardChart["kind"], string>> = {
  cpu: "CPU",
  memory: "Memory",
  answer: "Response time",
  requests: "Requests",
};
/** The minimum range of the y-axis, so that noise on an idle cluster looks flat. */
const LEAST_TOP: Readonly<Record<DashboardChart["kind"], number>> = {
  cpu: 0.25,
  memory: 1,
  answer: 0.1,
  requests: 1,
};
/** The maximum number of lines in the legend. */
const NAMED = 5;

interface ChartProps {
  readonly chart: DashboardChart;
  readonly span: Span;
  /** The timestamp under the pointer in any chart. If undefined, the latest values are shown. */
  readonly cursor: number | undefined;
  readonly onCursor: (at: number | undefined) => void;
}

export function Chart({ chart, span, cursor, onCursor }: ChartProps): ComponentChildren {
  const { kind, source, lines } = chart;
  const top = Math.max(LEAST_TOP[kind], ...lines.flatMap(({ values }) => values.map((value) => value ?? 0)));
  const begun = Date.parse(chart.from);
  const step = chart.step * 1_000;
  const paths = useMemo(
    () => lines.map(({ object, values }) => ({ object, path: draw(values, { begun, step, span, top }) })),
    [chart, span.from, span.to],
  );
  const index = cursor === undefined ? undefined : Math.floor((cursor - begun) / step);
  const told = lines
    .map(({ object, values }) => ({ object, value: index === undefined ? latest(values) : values[index] }))
    .flatMap(({ object, value }) => (typeof value === "number" ? [{ object, value }] : []))
    .toSorted((one, other) => other.value - one.value);
  const words = told
    .slice(0, NAMED)
    .map(
      ({ object, value }) => `${object === "all" ? "" : `${shorten(object, lines)} `}${format(kind, value)}`,
    )
    .join(", ");
  const point = ({ currentTarget, clientX }: PointerEvent) => {
    if (!(currentTarget instanceof Element)) return;
    const { left, width } = currentTarget.getBoundingClientRect();
    onCursor(span.from + ((clientX - left) / width) * (span.to - span.from));
  };
  return (
    <div class="row chart">
      <div class="reading">
        <span title={source === "castle" ? "Measured by castle" : "From Prometheus"}>{TITLES[kind]}</span>
        <small>up to {format(kind, top)}</small>
      </div>
      <div class="track" onPointerMove={point} onPointerDown={point}>
        <svg
          viewBox="0 0 100 100"
          preserveAspectRatio="none"
          role="img"
          aria-label={`${TITLES[kind]}: ${words}`}
        >
          {paths.map(({ object, path }) => (
            <path key={object} d={path} />
          ))}
          {cursor !== undefined && <path class="cursor" d={`M${place(cursor, span)} 0V100`} />}
        </svg>
      </div>
      <p class="quiet values">
        {cursor !== undefined && `${formatClock(cursor)}: `}
        {words === "" ? "no data" : words}
        {told.length > NAMED && `, and ${told.length - NAMED} more`}
      </p>
    </div>
  );
}

function latest(values: readonly (number | null)[]): number | null | undefined {
  return values.findLast((value) => value !== null);
}

interface Scale {
  readonly begun: number;
  readonly step: number;
  readonly span: Span;
  readonly top: number;
}

/** Builds an SVG path, with gaps for missing values. */
function draw(values: readonly (number | null)[], { begun, step, span, top }: Scale): string {
  return values
    .map((value, index) => {
      if (value === null) return "";
      const before = values[index - 1];
      const x = place(begun + (index + 0.5) * step, span).toFixed(2);
      const y = (96 - 92 * (value / top)).toFixed(1);
      // A point without neighbors is a short stroke.
      return typeof before === "number" ? `L${x} ${y}` : `M${x} ${y}h0.15`;
    })
    .join("");
}

/** Removes the cluster name prefix that all lines share. */
function shorten(object: string, lines: DashboardChart["lines"]): string {
  const prefix = /^.*?-/.exec(object)?.[0] ?? "";
  return lines.length > 1 && prefix !== "" && lines.every((line) => line.object.startsWith(prefix))
    ? object.slice(prefix.length)
    : object;
}

function format(kind: DashboardChart["kind"], value: number): string {
  switch (kind) {
    case "cpu":
    case "memory":
      return `${Math.round(100 * value)} %`;
    case "answer":
      return value < 1 ? `${Math.round(1_000 * value)} ms` : `${value.toFixed(1)} s`;
    case "requests":
      return `${value.toPrecision(2)}/s`;
    default:
      return kind satisfies never;
  }
}
