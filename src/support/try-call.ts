import { CastleError } from "./errors/castle-error.ts";

/** Returns undefined if the call throws, such as for a malformed certificate or a file that is gone. */
export function tryCall<T>(call: () => T): T | undefined {
  try {
    return call();
  } catch {
    return undefined;
  }
}

/** Returns undefined if the call throws a CastleError. @throws every other error */
export function tryOrIgnore<T>(call: () => T): T | undefined {
  try {
    return call();
  } catch (error) {
    if (error instanceof CastleError) return undefined;
    throw error;
  }
}
