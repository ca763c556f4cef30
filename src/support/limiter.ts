import { limitAsync } from "es-toolkit";

/** Returns a function that runs at most `limit` calls at a time. For a list that is known in advance, use `pMap`. */
export function createLimiter(limit: number): <T>(work: () => Promise<T>) => Promise<T> {
  return limitAsync(<T>(work: () => Promise<T>) => work(), limit);
}
