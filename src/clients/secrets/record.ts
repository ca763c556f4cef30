import type { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { parseJson } from "../../support/json.ts";
import { type SecretName, FINISHED } from "../../formats/secrets/names.ts";
import type { SecretStore } from "./store.ts";

export const REPAIR_GUIDE = '"Repair an unreadable record" in docs/tasks/recover-secrets.md';

type Store = Pick<SecretStore, "get">;

export interface ReadingRun {
  readonly store: Store;
}

/** An entry that contains JSON. Undefined: there is none, or it no longer applies. */
export async function readRecord<T>(
  store: Store,
  name: SecretName,
  shape: z.ZodType<T>,
): Promise<T | "unreadable" | undefined> {
  const text = (await store.get(name))?.reveal().trim() ?? FINISHED;
  if (text === FINISHED) return undefined;
  const parsed = shape.safeParse(parseJson(text));
  return parsed.success ? parsed.data : "unreadable";
}

/**
 * For a record whose absence changes what castle does. For example, without `backup-settings`, castle would shorten the
 * retention of a rebuilt cluster without asking.
 * @param more continues the hint
 * @throws CastleError secrets/unreadable
 */
export async function readIntactRecord<T>(
  store: Store,
  name: SecretName,
  shape: z.ZodType<T>,
  more = "",
): Promise<T | undefined> {
  const record = await readRecord(store, name, shape);
  if (record !== "unreadable") return record;
  throw new CastleError("secrets/unreadable", {
    message: `${name} in the secret store cannot be read`,
    hint: suggestRepair(name, more),
  });
}

/** Ignores an unreadable record. Only for one that is safe to do without, such as a certificate that can be issued again. */
export async function readReplaceableRecord<T>(
  store: Store,
  name: SecretName,
  shape: z.ZodType<T>,
): Promise<T | undefined> {
  const record = await readRecord(store, name, shape);
  return record === "unreadable" ? undefined : record;
}

/** For the record of an operation. Never quotes it, because it may contain keys. */
export function unreadableRecordError(name: SecretName, operation: string, more = ""): CastleError {
  return new CastleError("lifecycle/unfinished", {
    message: `${name} in the secret store cannot be read, so ${operation} may be unfinished`,
    hint: suggestRepair(name, more),
  });
}

function suggestRepair(name: SecretName, more: string): string {
  return `update castle if a newer one has written it. Otherwise, find its last intact version with castle secrets history, and run castle secrets rollback VERSION ${name}${more}. Without an intact version, see ${REPAIR_GUIDE}`;
}
