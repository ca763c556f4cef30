import { readFile } from "node:fs/promises";
import { tryCall } from "./try-call.ts";

/** Returns undefined for invalid JSON. */
export function parseJson(text: string): unknown {
  return tryCall((): unknown => JSON.parse(text));
}

/** Returns undefined if the file cannot be read, or is not JSON. */
export async function tryReadJson(file: string): Promise<unknown> {
  return parseJson(await readFile(file, "utf8").catch(() => ""));
}
