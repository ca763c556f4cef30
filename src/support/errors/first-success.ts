import type { CastleError } from "./castle-error.ts";
import { isFailure } from "./failure.ts";

/**
 * The first success of several equal calls; undefined if all of them fail.
 * @param onAllFailed receives the failures in that case
 * @throws any unexpected error, such as an interruption, if no call succeeds
 */
export async function firstSuccess<T>(
  attempts: readonly Promise<T>[],
  onAllFailed?: (failures: readonly CastleError[]) => void,
): Promise<T | undefined> {
  try {
    return await Promise.any(attempts);
  } catch (error) {
    const reasons: readonly unknown[] = error instanceof AggregateError ? error.errors : [error];
    const unexpected = reasons.find((reason) => !isFailure(reason));
    if (unexpected !== undefined) throw unexpected;
    onAllFailed?.(reasons.filter(isFailure));
    return undefined;
  }
}
