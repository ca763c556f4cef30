import type { History } from "./history.ts";
import { measure, observeFacts, type Source } from "./observe.ts";
import type { Readings } from "./readings.ts";
import { type ChartKind, describeCharts } from "./samples.ts";
import { describeEvents } from "./timeline.ts";
import type { DashboardDocument } from "./documents.ts";

/** Events and charts of the last day. They are expensive to compute, so they are cached until their data changes. */
export class Chronicle {
  readonly #history: History;
  readonly #now: () => Date;
  events: DashboardDocument["events"] = [];
  charts: DashboardDocument["charts"] = [];

  constructor(history: History, now: () => Date) {
    this.#history = history;
    this.#now = now;
  }

  /** Adds a source's latest reading. @returns whether there is something to save */
  add(source: Source, readings: Readings, before: Readings): boolean {
    const { facts: known } = this.#history;
    const isNew = this.#history.note(observeFacts(source, readings, { known, now: this.#now() }));
    const values = measure(source, readings);
    const isMinute = Object.keys(values).length > 0 && this.#history.measure(values);
    if (isMinute || source === "metrics") this.charts = this.#drawCharts(readings);
    if (isNew || isMinute || readings.runs.value !== before.runs.value) {
      const { facts, samples } = this.#history;
      this.events = describeEvents({ facts, samples, runs: readings.runs.value ?? [] }, this.#now());
    }
    return isNew || isMinute;
  }

  /** Uses the Prometheus chart of each kind, falling back to castle's own measurements. */
  #drawCharts({ metrics: { value, failed } }: Readings): DashboardDocument["charts"] {
    const measured = value === undefined || failed !== undefined ? [] : describeCharts(value, "prometheus");
    const kinds = new Set<ChartKind>(measured.map(({ kind }) => kind));
    const seen = describeCharts(this.#history.samples, "castle");
    return [...measured, ...seen.filter(({ kind }) => !kinds.has(kind))];
  }
}
