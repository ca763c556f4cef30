/** Returns undefined if the call throws, such as for a malformed certificate or a file that is gone. */
export function tryCall<T>(call: () => T): T | undefined {
  try {
    return call();
  } catch {
    return undefined;
  }
}
