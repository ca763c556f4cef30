import { runStep } from "../../support/journal/step.ts";
import { listRecorded, replaceRecipients } from "../../cluster/backup/take/protection.ts";
import { readProgress, runPhase, saveProgress } from "./progress.ts";
import { deriveRecipient, findKeysFor } from "../../clients/secrets/age.ts";
import { reencryptFile } from "../../clients/secrets/encrypted-file.ts";
import { splitKeys } from "../../clients/secrets/former-keys.ts";
import { addIdentityKey, findIdentityFile } from "../../clients/secrets/identity.ts";
import { type CastleContext, resolvePaths } from "../../cluster/context/context.ts";
import { listStoreFiles, loadUserIdentity } from "../../cluster/secrets/secret-store.ts";
import { assertBackupsReady, recordSecrets, updateSchedule } from "./backups.ts";
import { planNothing, remindToCommit, requireRun, type Rotation } from "./rotation.ts";
import { identityProgressShape } from "../../formats/secrets/rotation-progress.ts";

const NAME = "age-identity";

function findFile(context: CastleContext): Promise<string> {
  return findIdentityFile(resolvePaths(context).identity, context.env["CASTLE_AGE_IDENTITY"]);
}

function listNotes(context: CastleContext, file: string): readonly string[] {
  return [
    `Copy ${file} to where you keep it safe, to your other machines and to CI: only its new key opens the secrets and new backups`,
    "The old key stays in that file, because other clusters may use it. Rotate each of them too",
    "The old key still opens earlier backups and earlier copies of the secrets, as in Git's history. If it has leaked, also rotate talos-ca, kubernetes-ca, git, s3, sops-key and volume-backup-key: see docs/tasks/rotation.md",
    ...remindToCommit(context),
  ];
}

export const ageIdentityRotation: Rotation = {
  async plan(context, found) {
    const run = requireRun(context, found);
    if ((await run.store.list()).length === 0)
      return planNothing(`Cluster ${run.castle.name} has no secrets yet`);
    const schedule = await assertBackupsReady(context, run, NAME);
    const file = await findFile(context);
    const progress = await readProgress(run.store, NAME, identityProgressShape);
    const own = await Promise.all(splitKeys(await loadUserIdentity(context)).map(deriveRecipient));
    const readers = new Set([...(schedule?.recipient.split(" ") ?? []), ...(await listRecorded(run.store))]);
    const others = [...readers].filter((one) => !own.includes(one));
    return {
      resumes: progress !== undefined,
      steps: [
        `add a new key to ${file}`,
        "encrypt the cluster's secrets and future backups for it",
        ...(others.length === 0
          ? []
          : [
              `stop encrypting backups for ${others.join(", ")} (castle up --yes adds a machine's identity again)`,
            ]),
        "let the new key open earlier backups",
      ],
      notes: listNotes(context, file),
    };
  },

  async apply(context, run) {
    const { castle, store, report, now } = run;
    const file = await findFile(context);
    const identity = await loadUserIdentity(context, store.description);
    const begun = await readProgress(store, NAME, identityProgressShape);
    const [saved] = await findKeysFor(identity, begun === undefined ? [] : [begun.next]);
    const readers = await listRecorded(store);
    // A machine that resumes without the new key starts again.
    const old = saved && begun ? begun.old : [await deriveRecipient(identity), ...readers];
    const { key, detail: next } = await runStep(
      report,
      { id: "new-key", title: `New key in ${file}` },
      async () => {
        await store.sync();
        const key =
          saved ?? (await addIdentityKey(file, `cluster ${castle.name}, since ${now().toISOString()}`));
        const next = await deriveRecipient(key);
        await saveProgress(store, NAME, { old, next });
        return { key, detail: next };
      },
    );
    await runPhase(report, "secrets", "Secrets encrypted for the new key", async () => {
      // The store's own file follows its recipients. Infisical's local files may not have them.
      for (const path of listStoreFiles(context).filter((one) => one !== store.description))
        await reencryptFile(path, await loadUserIdentity(context), key);
      await replaceRecipients(store, await findKeysFor(identity, old), [next]);
    });
    await updateSchedule(context, run, { recipient: next });
    await recordSecrets(context, run, [
      "former-age-identities",
      "backup-recipients",
      "backup-settings",
      "backup-credentials",
    ]);
    await saveProgress(store, NAME, {});
    return listNotes(context, file);
  },
};
