import { setTimeout as delay } from "node:timers/promises";
import type { Source } from "./observe.ts";
import { withOwnSignal } from "./own-signal.ts";
import type { Readings } from "./readings.ts";

/** Polling intervals in milliseconds. Power changes must show immediately, and are the cheapest to query. */
const INTERVALS: Readonly<Record<Source, number>> = {
  spec: 5_000,
  machines: 1_000,
  runs: 1_000,
  status: 30_000,
  pages: 30_000,
  apps: 30_000,
  metrics: 60_000,
  health: 90_000,
  boots: 300_000,
};
/** An unhealthy cluster is polled more often, because the user is waiting for it to recover. */
const UNHEALTHY_INTERVAL_MS = 10_000;
/** The minimum interval after a failure. Diagnosing an unreachable lab costs more than a normal query. */
const FAILED_INTERVAL_MS = 5_000;
/** Sources to refresh when the cluster changes, with their minimum intervals. The health checks are expensive. */
const DEPENDENT: ReadonlyMap<Source, number> = new Map([
  ["status", 0],
  ["pages", 0],
  ["apps", 0],
  ["boots", 0],
  ["health", 15_000],
]);

interface Look {
  readonly begun: number;
  readonly ended: number;
}

/** Decides when each source is polled. All times are milliseconds from performance.now. */
export class Schedule {
  readonly #looks = new Map<Source, Look>();
  readonly #changes = new Map<Source, number>();
  readonly #pauses = new Map<Source, AbortController>();

  /** When the latest poll ended, or 0 if there was none. */
  get latest(): number {
    return Math.max(0, ...[...this.#looks.values()].map(({ ended }) => ended));
  }

  clear(): void {
    this.#looks.clear();
  }

  noteLook(source: Source, look: Look): void {
    this.#looks.set(source, look);
  }

  /** Marks the dependent sources as outdated, except the one that reported the change. */
  noteChange(by: Source, now: number): void {
    for (const source of DEPENDENT.keys()) {
      if (source === by) continue;
      this.#changes.set(source, now);
      this.#pauses.get(source)?.abort();
    }
  }

  /** Milliseconds until the source is due. */
  timeToNext(source: Source, { status, [source]: reading }: Readings, now: number): number {
    const look = this.#looks.get(source);
    if (look === undefined) return 0;
    const { begun, ended } = look;
    if (begun < (this.#changes.get(source) ?? 0)) {
      return Math.max(0, ended + (DEPENDENT.get(source) ?? 0) - now);
    }
    const isAwaited = source === "status" && status.value?.healthy === false;
    const usual = isAwaited ? UNHEALTHY_INTERVAL_MS : INTERVALS[source];
    return Math.max(0, ended + Math.max(usual, reading.failed === undefined ? 0 : FAILED_INTERVAL_MS) - now);
  }

  /** Waits until the source is due. The remaining time is recalculated after each change. */
  async wait(source: Source, read: () => Readings, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const time = this.timeToNext(source, read(), performance.now());
      if (time === 0) return;
      await withOwnSignal(signal, async (pause) => {
        this.#pauses.set(source, pause);
        await delay(time, undefined, { signal: pause.signal }).catch(() => undefined);
      });
    }
  }
}
