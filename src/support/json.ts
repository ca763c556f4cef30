import { tryCall } from "./try-call.ts";

/** Returns undefined for invalid JSON. */
export function parseJson(text: string): unknown {
  return tryCall((): unknown => JSON.parse(text));
}
