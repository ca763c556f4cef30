import { interruptible } from "../../support/interruptible.ts";
import type { CastleRun } from "../castle-run.ts";

/** A run whose parts fail together. */
export interface FailFastRun {
  /** The run with a signal that also fires when one of its parts fails. */
  readonly run: CastleRun;
  /** Waits for all parts. The first failure cancels the others, which would otherwise wait in vain. */
  readonly all: (...work: readonly Promise<unknown>[]) => Promise<void>;
  /** Cancels all parts after a failure outside of `all`. */
  readonly abort: () => void;
}

export function failFast(original: CastleRun): FailFastRun {
  const failed = new AbortController();
  const signal = AbortSignal.any([original.signal, failed.signal]);
  // A lab's platform waits for programs that may compile for many more minutes.
  const platform = () => interruptible(signal, original.infrastructure.platform());
  return {
    run: { ...original, signal, infrastructure: { ...original.infrastructure, platform } },
    abort: () => failed.abort(),
    all: async (...work) => {
      try {
        await Promise.all(work);
      } catch (error) {
        failed.abort();
        await Promise.allSettled(work);
        throw error;
      }
    },
  };
}
