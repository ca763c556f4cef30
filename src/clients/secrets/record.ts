import type { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { parseJson } from "../../support/json.ts";
import { PROGRESS_PREFIX, type SecretName, type SecretStore } from "./store.ts";

/** Stores cannot delete, so an operation that has finished leaves this as its record. */
export const FINISHED = "{}";

export function isRecordName(name: string): boolean {
  return name === "begun-restore" || name === "ca-rotation" || name.startsWith(PROGRESS_PREFIX);
}

/** The record of an operation. Undefined: there is none, or it has finished. */
export async function readRecord<T>(
  store: Pick<SecretStore, "get">,
  name: SecretName,
  shape: z.ZodType<T>,
): Promise<T | "unreadable" | undefined> {
  const text = (await store.get(name))?.reveal().trim() ?? FINISHED;
  if (text === FINISHED) return undefined;
  const parsed = shape.safeParse(parseJson(text));
  return parsed.success ? parsed.data : "unreadable";
}

/** Never quotes the record, which may contain keys. */
export function unreadableRecordError(name: SecretName, operation: string, more = ""): CastleError {
  return new CastleError("lifecycle/unfinished", {
    message: `${name} in the secret store cannot be read, so ${operation} may be unfinished`,
    hint: `update castle if a newer one has written it. Otherwise, find its last intact version with castle secrets history, and run castle secrets rollback VERSION ${name}${more}`,
  });
}
