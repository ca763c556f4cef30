import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { readProgress, runPhase, saveProgress } from "./progress.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import type { S3Access } from "../../formats/secrets/backup-access.ts";
import { readStoredAccess, addAccess } from "../../cluster/backup/location/access.ts";
import { readGivenAccess } from "../../cluster/backup/schedule/update-schedule.ts";
import { openBackupStorage } from "../../cluster/backup/open-storage.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { assertBackupsReady, recordSecrets, updateSchedule } from "./backups.ts";
import { planNothing, remindToCommit, requireRun, type Rotation } from "./rotation.ts";
import { s3ProgressShape } from "../../formats/secrets/rotation-progress.ts";

const NAME = "s3";

const HOW =
  "create a key for the bucket, export it as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and run castle rotate s3";

function isSameKey(one: S3Access, other: S3Access): boolean {
  return one.accessKey === other.accessKey && one.secretKey === other.secretKey;
}

async function readKeys({ castle, env }: CastleContext, store: SecretStore) {
  const stored = castle.backup.schedule === undefined ? undefined : await readStoredAccess(store);
  if (stored === undefined || "privateKey" in stored) return undefined;
  const progress = await readProgress(store, NAME, s3ProgressShape);
  const { AWS_ACCESS_KEY_ID: accessKey = "", AWS_SECRET_ACCESS_KEY: secretKey = "" } = env;
  return { ...chooseKeys(stored, { ...stored, accessKey, secretKey }, progress), progress };
}

export interface S3Keys {
  readonly old: S3Access;
  readonly next: S3Access | undefined;
}

/**
 * The key to retire, and its replacement if there is one. The key that the last rotation retired does not count as new,
 * because a shell may still have it.
 * @param given from the environment; its access key is empty if there is none
 */
export function chooseKeys(
  stored: S3Access,
  given: S3Access,
  progress?: z.infer<typeof s3ProgressShape>,
): S3Keys {
  const isNew =
    given.accessKey !== "" && ![stored, progress?.old ?? stored].some((known) => isSameKey(given, known));
  return { old: progress?.next === undefined ? stored : progress.old, next: isNew ? given : progress?.next };
}

async function checkOldKey(context: CastleContext, old: S3Access): Promise<string> {
  const key = `the old key …${old.accessKey.slice(-4)}`;
  try {
    await openBackupStorage(addAccess(context, old)).list();
    return `${old.endpoint} still accepts ${key}. Revoke it there; castle rotate s3 checks again`;
  } catch (error) {
    if (!isFailure(error)) throw error;
    const { status } = error.details;
    return status === 401 || status === 403
      ? `${old.endpoint} refuses ${key}`
      : `Make sure that ${key} is revoked; the check failed: ${error.message}`;
  }
}

export const s3Rotation: Rotation = {
  async plan(context, found) {
    const run = requireRun(context, found);
    const keys = await readKeys(context, run.store);
    if (keys === undefined)
      return planNothing(
        `Cluster ${run.castle.name} has no backup schedule to S3, so castle stores no S3 key. Export a new key for castle backup, and revoke the old one`,
      );
    const { next, progress } = keys;
    if (next === undefined) {
      if (progress !== undefined)
        return planNothing(await checkOldKey(context, progress.old), `For another rotation, ${HOW}`);
      throw new CastleError("command/usage", { message: "The environment has no new S3 key", hint: HOW });
    }
    await assertBackupsReady(addAccess(context, next), run, NAME);
    return {
      resumes: progress?.next !== undefined,
      steps: [
        `check that the key …${next.accessKey.slice(-4)} can write to ${run.castle.backup.to}`,
        "give it to the scheduled backups",
      ],
      notes: ["Only you can revoke the old key, at the S3 server"],
    };
  },

  async apply(context, run) {
    const { store, report } = run;
    const { old, next } = (await readKeys(context, store)) ?? {};
    if (old === undefined || next === undefined) return [];
    const withNext = addAccess(context, next);
    await runPhase(report, "new-key", "New key checked and saved", async () => {
      await readGivenAccess(withNext, undefined);
      await saveProgress(store, NAME, { old, next });
    });
    await updateSchedule(withNext, run, { access: next });
    await recordSecrets(withNext, run, ["backup-settings", "backup-credentials"]);
    await saveProgress(store, NAME, { old });
    return [await checkOldKey(context, old), ...remindToCommit(context)];
  },
};
