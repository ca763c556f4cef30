import { rm } from "node:fs/promises";
import type { CastleError } from "../../support/errors/castle-error.ts";
import { tryCall } from "../../support/try-call.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { LabFolders } from "../folders.ts";
import { deserializeError, serializeError } from "./serialized-error.ts";
import { tryReadJson } from "../../support/json.ts";

/** Records why the daemon failed to start, for the command that started it. */
export async function writeFailure({ failure }: LabFolders, error: unknown): Promise<void> {
  await writeFileAtomic(failure, `${JSON.stringify(serializeError(error, "lab/start-failed"))}\n`);
}

export async function clearFailure({ failure }: LabFolders): Promise<void> {
  await rm(failure, { force: true });
}

/** Undefined: the daemon ended without a reason. */
export async function readFailure({ failure }: LabFolders): Promise<CastleError | undefined> {
  const saved = await tryReadJson(failure);
  return tryCall(() => deserializeError(saved, "lab/start-failed"));
}
