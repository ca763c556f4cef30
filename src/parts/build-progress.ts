import { availableParallelism } from "node:os";
import { formatCount } from "../support/format.ts";
import type { Report } from "../support/journal/step.ts";
import type { Part } from "./part.ts";

const REPORT_INTERVAL_MS = 2_000;
/** CPU seconds after which the measured speed is a better estimate than the cost table. */
const OWN_PACE_SECONDS = 60;

/**
 * Reports the current part, the progress and the remaining time. Known costs are scaled by this machine's speed so far,
 * and a running part counts with its elapsed time, up to its cost. Progress is also reported after each part, for logs
 * that have no live status line.
 */
export class BuildProgress {
  readonly #report: Report;
  readonly #parts: readonly Part[];
  readonly #total: number;
  readonly #processors: number;
  readonly #start = performance.now();
  #finished = 0;
  #done = 0;

  constructor(parts: readonly Part[], report: Report, processors: number = availableParallelism()) {
    this.#report = report;
    this.#parts = parts;
    this.#processors = processors;
    this.#total = parts.reduce((sum, part) => sum + part.seconds, 0);
    const title = `Build ${formatCount(parts.length, "part")} (${estimateBuild(parts, processors)})`;
    report({ type: "started", id: "parts", title });
  }

  async track<T>(part: Part, work: () => Promise<T>): Promise<T> {
    const id = `part-${part.name}`;
    const begun = performance.now();
    this.#report({ type: "started", id, title: `${part.name} ${part.version}`, parent: "parts" });
    this.#reportProgress(part, 0);
    const tick = setInterval(
      () => this.#reportProgress(part, ((performance.now() - begun) / 1000) * this.#processors),
      REPORT_INTERVAL_MS,
    );
    tick.unref();
    try {
      const result = await work();
      this.#done += part.seconds;
      this.#finished += 1;
      const milliseconds = performance.now() - begun;
      this.#report({ type: "finished", id, milliseconds, detail: this.#summary() });
      this.#reportProgress(part, 0);
      return result;
    } catch (error) {
      const milliseconds = performance.now() - begun;
      const message = error instanceof Error ? error.message : String(error);
      this.#report({ type: "failed", id, milliseconds, error: message });
      this.#report({
        type: "failed",
        id: "parts",
        milliseconds: performance.now() - this.#start,
        error: message,
      });
      throw error;
    } finally {
      clearInterval(tick);
    }
  }

  finish(): void {
    this.#report({ type: "finished", id: "parts", milliseconds: performance.now() - this.#start });
  }

  /** `7 of 55, about 12 min left, now traefik` */
  #summary(): string {
    const next = this.#parts[this.#finished];
    const count = `${this.#finished} of ${this.#parts.length}`;
    return next === undefined ? count : `${count}, ${this.#left(this.#done)} left, now ${next.name}`;
  }

  #reportProgress(part: Part, seconds: number): void {
    const done = this.#done + Math.min(seconds, part.seconds * 0.95);
    const isOverdue = part === this.#parts.at(-1) && seconds > part.seconds;
    this.#report({
      type: "progress",
      id: "parts",
      message: `${part.name}, ${isOverdue ? "taking longer than estimated" : `${this.#left(done)} left`}`,
      done,
      total: this.#total,
    });
  }

  #left(done: number): string {
    const elapsed = (performance.now() - this.#start) / 1000;
    const pace = done < OWN_PACE_SECONDS ? 1 / this.#processors : elapsed / done;
    return duration((this.#total - done) * pace);
  }
}

/** `about 33 min on 2 processors` */
export function estimateBuild(parts: readonly Part[], processors: number = availableParallelism()): string {
  const seconds = parts.reduce((sum, part) => sum + part.seconds, 0);
  return `${duration(seconds / processors)} on ${processors === 1 ? "one processor" : `${processors} processors`}`;
}

function duration(seconds: number): string {
  return seconds < 90 ? `about ${Math.ceil(seconds)} s` : `about ${Math.ceil(seconds / 60)} min`;
}
