import { interruptible } from "../../support/interruptible.ts";
import type { UpRun } from "./up-run.ts";

export interface FailFast {
  /** The run with a signal that also fires when one of its parts fails. */
  readonly run: UpRun;
  /** Starts a part once those that it needs have ended, with their results. */
  readonly after: <const Needs extends readonly unknown[], T>(
    needs: Needs,
    work: (...results: { -readonly [Index in keyof Needs]: Awaited<Needs[Index]> }) => T | Promise<T>,
  ) => Promise<T>;
  /** Waits until these parts, and those that `after` has started, have ended. @throws the first failure */
  readonly all: (...work: readonly Promise<unknown>[]) => Promise<void>;
}

/** A run whose parts fail together: the first failure cancels the others, which would otherwise wait in vain. */
export function failFast(original: UpRun): FailFast {
  const failed = new AbortController();
  const signal = AbortSignal.any([original.signal, failed.signal]);
  // A lab's platform waits for programs that may compile for many more minutes.
  const platform = () => interruptible(signal, original.infrastructure.platform());
  const parts: Promise<unknown>[] = [];
  const failures: unknown[] = [];
  const watch = (part: Promise<unknown>) =>
    part.catch((error: unknown) => {
      failures.push(error);
      failed.abort();
    });
  return {
    run: { ...original, signal, infrastructure: { ...original.infrastructure, platform } },
    after: (needs, work) => {
      const part = Promise.all(needs).then((results) => work(...results));
      parts.push(watch(part));
      return part;
    },
    all: async (...work) => {
      await Promise.all([...parts, ...work.map(watch)]);
      if (failures.length > 0) throw failures[0];
    },
  };
}
