import type { z } from "zod";
import { type Report, runStep } from "../../support/journal/step.ts";
import { PROGRESS_PREFIX } from "../../formats/secrets/names.ts";
import type { SecretStore, SecretValues } from "../../clients/secrets/store.ts";
import { readRecord, unreadableRecordError } from "../../clients/secrets/record.ts";
import { Secret } from "../../support/secret.ts";

type Store = Pick<SecretStore, "get" | "put" | "sync">;

/**
 * What an interrupted rotation has saved. The secret store has it, so that any machine can resume.
 * @throws CastleError lifecycle/unfinished if it cannot be read
 */
export async function readProgress<T>(
  store: Pick<Store, "get">,
  credential: string,
  shape: z.ZodType<T>,
): Promise<T | undefined> {
  const name = `${PROGRESS_PREFIX}${credential}` as const;
  const progress = await readRecord(store, name, shape);
  if (progress === "unreadable") throw unreadableRecordError(name, `the rotation of ${credential}`);
  return progress;
}

/**
 * Stores cannot delete, so a finished rotation saves an empty object. A store that is offline stops the rotation,
 * because a new secret must not exist only on this machine.
 */
export async function saveProgress(store: Store, credential: string, progress: object): Promise<void> {
  await store.sync();
  await saveDurably(store, { [`${PROGRESS_PREFIX}${credential}`]: new Secret(JSON.stringify(progress)) });
}

/** A store that is offline keeps a write on this computer, which is not enough for a key that the cluster depends on. */
export async function saveDurably(store: Store, values: SecretValues): Promise<void> {
  await store.put(values);
  await store.sync();
}

/** Runs a step that reports no detail. */
export async function runPhase(
  report: Report,
  id: string,
  title: string,
  work: () => Promise<unknown>,
): Promise<void> {
  await runStep(report, { id, title }, () => work().then(() => undefined));
}
