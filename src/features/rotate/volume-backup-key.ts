import { randomBytes } from "node:crypto";
import { isLab, nameHypervisor } from "../../formats/backup/origin.ts";
import type { BackupPlace } from "../../cluster/backup/files/rotated-secrets.ts";
import { readBackups } from "../../cluster/backup/files/stored-backups.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { runStep } from "../../support/journal/step.ts";
import { readProgress, runPhase, saveProgress } from "./progress.ts";
import { readFormerKeys } from "../../clients/secrets/former-keys.ts";
import { Secret } from "../../support/secret.ts";
import { readLineage } from "../../cluster/backup/lineage/lineage.ts";
import { known } from "../../spec/known.ts";
import { addPassword, removePasswords } from "../../cluster/backup/volumes/passwords.ts";
import {
  describeRepository,
  ensureVolumesKey,
  replaceVolumesKey,
} from "../../cluster/backup/volumes/repository.ts";
import { readWriters, retryLocked } from "../../cluster/backup/volumes/restic-locks.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { findRestic } from "../../cluster/tools/programs.ts";
import { loadUserIdentity } from "../../cluster/secrets/secret-store.ts";
import { assertBackupsReady, openBackupPlace, recordSecrets, updateSchedule } from "./backups.ts";
import { planNothing, remindToCommit, requireRun, type Rotation } from "./rotation.ts";
import { volumesKeyProgressShape } from "../../formats/secrets/rotation-progress.ts";

const NAME = "volume-backup-key";

function listNotes(context: CastleContext, place: BackupPlace): readonly string[] {
  return [
    `restic's master key does not change. Whoever had both the old password and a copy of ${describeRepository(place)} can decrypt all of it that they get, including future snapshots. To exclude them, set backup.to to a new location`,
    "Repositories in other locations keep the old password, and castle still opens them",
    ...remindToCommit(context),
  ];
}

/**
 * Clusters with the same name share the repository. Returns a note if another one may use it, and refuses in a lab if
 * that is a real cluster.
 * @throws CastleError backup/foreign
 */
async function checkOtherWriters({ castle }: CastleContext, place: BackupPlace): Promise<readonly string[]> {
  const hypervisor = nameHypervisor(castle);
  const origins = (await readBackups(place.storage, castle.name, 0)).flatMap(({ origin }) => origin ?? []);
  const other = origins.find((origin) => origin.hypervisor !== hypervisor);
  if (isLab({ hypervisor }) && !origins.every(isLab)) {
    throw new CastleError("backup/foreign", {
      message: `${describeRepository(place)} belongs to a cluster outside this lab, whose backups would fail`,
      hint: "rotate the key from that cluster's castle.yaml",
    });
  }
  return other === undefined
    ? []
    : [`If the cluster on ${other.hypervisor} still backs up to this location, run castle up for it`];
}

export const volumeBackupKeyRotation: Rotation = {
  async plan(context, found) {
    const run = requireRun(context, found);
    if ((await run.store.get("volumes-key")) === undefined)
      return planNothing(
        `${run.store.description} has no key for volume backups: the first backup of a cluster with storage creates it`,
      );
    await assertBackupsReady(context, run, NAME);
    const place = await openBackupPlace(context, run.store);
    return {
      resumes: (await readProgress(run.store, NAME, volumesKeyProgressShape)) !== undefined,
      steps: [
        `add a new password to ${describeRepository(place)}`,
        "use it for future and earlier backups",
        "remove the old password",
      ],
      notes: [...(await checkOtherWriters(context, place)), ...listNotes(context, place)],
    };
  },

  async apply(context, run) {
    const { store, report, signal } = run;
    const place = await openBackupPlace(context, store);
    const local = { restic: await findRestic(context), signal };
    const current = await ensureVolumesKey(store, place, await loadUserIdentity(context));
    const { next } = (await readProgress(store, NAME, volumesKeyProgressShape)) ?? {
      next: randomBytes(32).toString("hex"),
    };
    const repository = { ...place, key: new Secret(next) };
    const old = [current, ...(await readFormerKeys(store, "former-volumes-keys"))];
    await runPhase(report, "new-key", "New password added", async () => {
      await saveProgress(store, NAME, { next });
      await addPassword(local, repository, old);
      await replaceVolumesKey(store, repository.key);
    });
    await updateSchedule(context, run);
    // The first scheduled backup may have created the repository in the meantime.
    await addPassword(local, repository, old);
    await recordSecrets(context, run, ["volumes-key", "former-volumes-keys"]);
    const session = { repository, writer: known(await readLineage(run)).id };
    // A backup that failed in a full location has left its lock.
    const checks = {
      hasEnded: async () => !(await readWriters(session)).isRunning,
      unlock: async () => undefined,
    };
    const { unknown } = await runStep(report, { id: "old-key", title: "Old password removed" }, async () => ({
      unknown: await retryLocked(session, checks, () => removePasswords(local, repository, old)),
      detail: describeRepository(place),
    }));
    await saveProgress(store, NAME, {});
    return [
      ...unknown.map(
        (id) =>
          `The repository has a password that castle did not add. If it is not yours: castle volumes restic -- key remove ${id}`,
      ),
      ...(await checkOtherWriters(context, place)),
      ...listNotes(context, place),
    ];
  },
};
