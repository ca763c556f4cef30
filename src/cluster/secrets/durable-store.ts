import { type CastleContext, resolvePaths } from "../context/context.ts";
import { hasCopy, listDurable } from "./durable-history.ts";
import { openStoreFile } from "./secret-store.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { publishGeneration, readGeneration } from "../infrastructure/generation.ts";
import { extendStore, type SecretStore } from "../../clients/secrets/store.ts";
import { isCi } from "../../support/ci.ts";
import { Secret } from "../../support/secret.ts";

export interface KeyLossFlags {
  readonly acceptKeyLoss: boolean;
}

/** Checks that a new key would outlast this checkout and this job. Only reads. @throws CastleError secrets/not-durable */
export async function assertDurable(
  context: CastleContext,
  flags: KeyLossFlags,
  credential?: string,
): Promise<void> {
  if (flags.acceptKeyLoss) return;
  if (credential === "age-identity" && isCi(context.env)) {
    throw new CastleError("secrets/not-durable", {
      message: "This is a CI job, and the new age identity would exist only on its disk",
      hint: "rotate it on your own computer. --accept-key-loss is for a job that saves the identity file even if it fails",
    });
  }
  const content = await openStoreFile(context)?.inspect();
  if (content !== undefined && (await listDurable(context, content.version)).length === 0)
    throw notDurableError(context);
}

/**
 * The store for a rotation. Each write returns only when its copy is in a durable place, and every other computer can
 * tell that it is outdated.
 * @param command without "castle"
 */
export function createRotationStore(
  context: CastleContext,
  run: CastleRun,
  flags: KeyLossFlags,
  command: string,
): SecretStore {
  const { store } = run;
  return extendStore(store, {
    put: async (values) => {
      await store.sync();
      await store.put({ ...values, generation: new Secret(String((await readGeneration(store)) + 1)) });
      await store.sync();
      if (!flags.acceptKeyLoss) await assertCopied(context);
      await publishGeneration(run, command);
    },
  });
}

async function assertCopied(context: CastleContext): Promise<void> {
  const { version } = (await openStoreFile(context)?.inspect()) ?? {};
  if (version !== undefined && !(await hasCopy(context, version, await listDurable(context, version))))
    throw notDurableError(context);
}

function notDurableError(context: CastleContext): CastleError {
  const { castle, env } = context;
  const local = isCi(env) ? "this is a CI job" : `${resolvePaths(context).secrets} cannot be written`;
  const to = castle.backup.to;
  const problem = /^(?:s3|sftp):/.test(to ?? "")
    ? "cannot be written"
    : "is not a writable folder outside the checkout that has backups";
  return new CastleError("secrets/not-durable", {
    message: `A new key would exist only in this checkout: ${local}, and ${to === undefined ? "castle.yaml has no backup.to" : `${to} ${problem}`}`,
    hint: `rotate on your own computer, or with access to a backup location. --accept-key-loss is for a job that pushes ${castle.name}.secrets.age even if it fails`,
  });
}
