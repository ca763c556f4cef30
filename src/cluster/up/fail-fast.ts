import { interruptible } from "../../support/interruptible.ts";
import type { UpRun } from "./up-run.ts";

/** A run whose parts fail together: the first failure cancels the others, which would otherwise wait in vain. */
export function failFast(original: UpRun) {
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
    /** The run with a signal that also fires when one of its parts fails. */
    run: { ...original, signal, infrastructure: { ...original.infrastructure, platform } },
    /** Starts a part once those that it needs have ended, with their results. */
    after: <const Needs extends readonly unknown[], T>(
      needs: Needs,
      work: (...results: { -readonly [Index in keyof Needs]: Awaited<Needs[Index]> }) => T | Promise<T>,
    ): Promise<T> => {
      const part = Promise.all(needs).then((results) => work(...results));
      parts.push(watch(part));
      return part;
    },
    /** Waits until these parts, and those that `after` has started, have ended. @throws the first failure */
    all: async (...work: readonly Promise<unknown>[]) => {
      await Promise.all([...parts, ...work.map(watch)]);
      if (failures.length > 0) throw failures[0];
    },
  };
}
