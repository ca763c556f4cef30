import type { Check, Checks } from "./checks.ts";

/** A container without a probe is ready at once, even if it crashes a moment later. */
const STABLE_MS = 15_000;
/** Without progress for this long, a failure counts. */
const FAILING_MS = 30_000;
/** The same while another pod is starting, which may be what the failing one needs. */
const STARTING_MS = 120_000;
const MIN_CRASHES = 3;
/** An object that becomes ready more often is flapping. */
const MAX_RECOVERIES = 3;

/** Decides when a stage has shown its result. Times are in milliseconds. */
export class Progress {
  readonly #timeout: number;
  readonly #recoveries = new Map<string, number>();
  readonly #failingSince = new Map<string, number>();
  #previous: Checks = new Map();
  #atProgress: Checks = new Map();
  #progressAt: number | undefined;
  #settledAt: number | undefined;

  /** @param timeout counts from the last time that something became ready */
  constructor(timeout: number) {
    this.#timeout = timeout;
  }

  /** @returns undefined while the stage goes on */
  assess(checks: Checks, now: number): "settled" | "failed" | "timed-out" | undefined {
    this.#record(checks, now);
    const open = [...checks].filter(([, check]) => !isSettled(check));
    this.#settledAt = open.length > 0 ? undefined : (this.#settledAt ?? now);
    if (this.#settledAt !== undefined) return now - this.#settledAt >= STABLE_MS ? "settled" : undefined;
    const quiet = now - (this.#progressAt ?? now);
    const isStarting = open.some(
      ([, { state, container }]) => state === "waiting" && container !== undefined,
    );
    const isDefinite = ([name, { state, crashes }]: readonly [string, Check]) => {
      if (state !== "failing") return state === "failed";
      if (quiet < (isStarting ? STARTING_MS : FAILING_MS)) return false;
      if (crashes === undefined) return now - (this.#failingSince.get(name) ?? now) >= FAILING_MS;
      // It must have had another try since, for example, its database became ready.
      return crashes >= Math.max(MIN_CRASHES, (this.#atProgress.get(name)?.crashes ?? 0) + 1);
    };
    if (open.some(isDefinite)) return "failed";
    return quiet >= this.#timeout ? "timed-out" : undefined;
  }

  #record(checks: Checks, now: number): void {
    this.#progressAt ??= now;
    for (const [name, { state }] of checks) {
      if (state === this.#previous.get(name)?.state) continue;
      // Flux clears its error during each retry.
      if (state === "failing" && !this.#failingSince.has(name)) this.#failingSince.set(name, now);
      const count = this.#recoveries.get(name) ?? 0;
      if (state !== "ok" || count === MAX_RECOVERIES) continue;
      this.#failingSince.delete(name);
      this.#recoveries.set(name, count + 1);
      [this.#progressAt, this.#atProgress] = [now, checks];
    }
    this.#previous = checks;
  }
}

export function isSettled({ state }: Check): boolean {
  return state === "ok" || state === "blocked" || state === "idle";
}
