import { memoize } from "../../support/memoize.ts";
import { MINUTE_MS } from "../../support/units.ts";
import type { DashboardChart } from "./documents.ts";

export type ChartKind = DashboardChart["kind"];

/** Measured values by minute since 1970, then by line: "cpu fortress-cp-1". */
export type Samples = ReadonlyMap<number, Readonly<Record<string, number>>>;

export const DAY_MINUTES = 1_440;
/** More values would not be visible in a chart. */
const MAX_VALUES = 288;
const KINDS: readonly ChartKind[] = ["cpu", "memory", "answer", "requests"];

export function lineOf(kind: ChartKind, object: string): string {
  return `${kind} ${object}`;
}

export function minuteOf(time: Date): number {
  return Math.floor(time.getTime() / MINUTE_MS);
}

/** Whether a minute is within the last day. Future minutes can occur if the clock was set back. */
export function isRecent(minute: number, now: Date): boolean {
  const age = minuteOf(now) - minute;
  return age >= 0 && age < DAY_MINUTES;
}

/** Builds one chart per kind, averaging over enough minutes to stay within MAX_VALUES. */
export function describeCharts(
  samples: Samples,
  source: DashboardChart["source"],
): readonly DashboardChart[] {
  if (samples.size === 0) return [];
  const minutes = [...samples.keys()];
  const [first, last] = [Math.min(...minutes), Math.max(...minutes)];
  const step = Math.ceil((last - first + 1) / MAX_VALUES);
  // Align to a fixed grid, so that existing values do not change as new minutes arrive.
  const start = Math.floor(first / step) * step;
  const length = Math.floor((last - start) / step) + 1;
  const sums = new Map<string, Mean[]>();
  for (const [minute, values] of samples) {
    const index = Math.floor((minute - start) / step);
    for (const [line, value] of Object.entries(values)) {
      const means = memoize(sums, line, () => []);
      const { sum, count } = means[index] ?? { sum: 0, count: 0 };
      means[index] = { sum: sum + value, count: count + 1 };
    }
  }
  return KINDS.flatMap((kind): DashboardChart[] => {
    const lines = [...sums]
      .filter(([line]) => line.startsWith(`${kind} `))
      .map(([line, means]) => ({
        object: line.slice(kind.length + 1),
        values: Array.from({ length }, (_, index) => meanOf(means[index])),
      }))
      .toSorted((one, other) => one.object.localeCompare(other.object));
    if (lines.length === 0) return [];
    return [{ kind, source, from: new Date(start * MINUTE_MS).toISOString(), step: step * 60, lines }];
  });
}

interface Mean {
  readonly sum: number;
  readonly count: number;
}

/** Three significant digits are enough for a chart. */
function meanOf(mean: Mean | undefined): number | null {
  return mean === undefined ? null : Number((mean.sum / mean.count).toPrecision(3));
}
