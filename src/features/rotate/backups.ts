import { z } from "zod";
import { nameHypervisor } from "../../formats/backup/origin.ts";
import { type BackupPlace, writeRotationRecord } from "../../cluster/backup/files/rotated-secrets.ts";
import { readBackups } from "../../cluster/backup/files/stored-backups.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { Jobs } from "../../clients/kubernetes/model/workload.ts";
import { readSecrets } from "../../cluster/backup/take/create-backup.ts";
import { installSchedule, planProtection } from "../../cluster/backup/schedule/install-schedule.ts";
import {
  assertCurrentIdentity,
  describeWeakening,
  listFormerRecipients,
  readProtection,
  readSavedProtection,
} from "../../cluster/backup/take/protection.ts";
import type { Protection } from "../../formats/backup/schedule.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import {
  queryRunningCluster,
  withApiRetry,
  withClusterApi,
} from "../../cluster/infrastructure/cluster-access.ts";
import { readProgress, runPhase } from "./progress.ts";
import { deriveRecipient } from "../../clients/secrets/age.ts";
import type { SecretName } from "../../formats/secrets/names.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import { poll } from "../../support/poll.ts";
import { clusterIdentity } from "../../clients/talos/cluster-identity.ts";
import { isInitialized } from "../../cluster/backup/volumes/repository.ts";
import { readStoredAccess, addStoredAccess } from "../../cluster/backup/location/access.ts";
import type { ScheduleAccess } from "../../formats/secrets/backup-access.ts";
import { SCHEDULED } from "../../cluster/backup/schedule/status.ts";
import { openBackupStorage } from "../../cluster/backup/open-storage.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { loadUserIdentity } from "../../cluster/secrets/secret-store.ts";
import { resolveRecipients } from "../../cluster/backup/take/recipients.ts";

/** These change who reads the backups and how they are written, so other rotations wait for them. */
const BLOCKING = ["age-identity", "s3"];
const blockingShape = z.object({ old: z.unknown().nonoptional(), next: z.unknown().optional() });

export async function openBackupPlace(context: CastleContext, store: SecretStore): Promise<BackupPlace> {
  return { storage: openBackupStorage(await addStoredAccess(context, store)), castle: context.castle.name };
}

/**
 * Checks that a rotation can reach the backups, and would not weaken their schedule. Only reads.
 * @returns the settings of the schedule, if there is one
 * @throws CastleError lifecycle/unfinished, secrets/identity, backup/place, backup/schedule
 */
export async function assertBackupsReady(
  context: CastleContext,
  run: CastleRun,
  credential?: string,
): Promise<Protection | undefined> {
  const { store } = run;
  for (const other of BLOCKING.filter((name) => name !== credential)) {
    if ((await readProgress(store, other, blockingShape))?.next === undefined) continue;
    throw new CastleError("lifecycle/unfinished", {
      message: `The rotation of ${other} was interrupted on cluster ${run.castle.name}`,
      hint: `castle rotate ${other}`,
    });
  }
  const installed = await readSchedule(run);
  const former = [...(installed?.formerRecipients ?? []), ...(await listFormerRecipients(store))];
  assertCurrentIdentity(await deriveRecipient(await loadUserIdentity(context, store.description)), former);
  if (installed !== undefined) await assertScheduleCurrent(run, installed, credential === "s3");
  await (await openBackupPlace(context, store)).storage.list();
  return installed;
}

async function readSchedule(run: CastleRun): Promise<Protection | undefined> {
  const read = (api: KubernetesApi, signal = run.signal) => readProtection(run.store, api, signal);
  if (run.castle.backup.schedule !== undefined) return withClusterApi(run, read);
  // This checkout may be from before the schedule.
  return (await queryRunningCluster(run, read)) ?? readSavedProtection(run.store);
}

async function assertScheduleCurrent(
  run: CastleRun,
  installed: Protection,
  ignoresKey: boolean,
): Promise<void> {
  const access = run.castle.backup.schedule === undefined ? undefined : await readStoredAccess(run.store);
  const planned = access && (await planProtection(run, access));
  const changes =
    planned === undefined
      ? ["stop the scheduled backups"]
      : describeWeakening(
          installed,
          ignoresKey && installed.s3 && planned.s3
            ? { ...planned, s3: { ...installed.s3, endpoint: planned.s3.endpoint } }
            : planned,
        );
  if (changes.length === 0) return;
  throw new CastleError("backup/schedule", {
    message: `This checkout differs from the cluster's backup schedule, so a rotation would ${changes.join(", and ")}`,
    hint: "update this checkout if it is out of date; otherwise run castle up first",
  });
}

interface ScheduleChanges {
  readonly recipient?: string;
  readonly access?: ScheduleAccess;
}

/**
 * Gives scheduled backups the store's current secrets, and waits for those that have started with earlier ones.
 * @throws CastleError backup/locked, backup/schedule, kubernetes/…
 */
export async function updateSchedule(
  context: CastleContext,
  run: CastleRun,
  changes: ScheduleChanges = {},
): Promise<void> {
  const { castle, store, report, signal } = run;
  await store.sync();
  const access = changes.access ?? (await readStoredAccess(store));
  if (castle.backup.schedule === undefined || access === undefined) return;
  await runPhase(report, "backup-schedule", "Backup schedule", () =>
    withClusterApi(run, async (api) => {
      const installed = await withApiRetry(run, () => readProtection(store, api, signal));
      if (installed === undefined) return;
      const volumesKey = await store.get("volumes-key");
      const inputs = { spec: context.text, recipient: installed.recipient, access, volumesKey, ...changes };
      await withApiRetry(run, () => installSchedule(run, api, inputs));
      await waitForRunningBackups(run, api);
    }),
  );
}

async function waitForRunningBackups(run: CastleRun, api: KubernetesApi): Promise<void> {
  const { report, signal, timeout } = run;
  const listRunning = async () =>
    (await withApiRetry(run, () => list(api, Jobs, { ...SCHEDULED, signal })))
      .filter(({ status }) => status.active > 0)
      .map(({ metadata }) => metadata.name);
  const started = await listRunning();
  if (started.length === 0) return;
  report({ type: "progress", id: "backup-schedule", message: `waiting for ${started.join(", ")}` });
  await poll(async () => ((await listRunning()).some((job) => started.includes(job)) ? undefined : true), {
    interval: 1_000,
    timeout,
    signal,
    onTimeout: () =>
      new CastleError("backup/locked", {
        message: `The scheduled backup ${started.join(", ")} is still running with the old credential`,
        hint: "run the command again when it has finished",
      }),
  });
}

/** Stores these secrets next to the backups, so that earlier backups restore with them even if the store is lost. */
export async function recordSecrets(
  context: CastleContext,
  run: CastleRun,
  names: readonly SecretName[],
): Promise<void> {
  const { castle, store, report, now } = run;
  const place = await openBackupPlace(context, store);
  const bundle = await store.get("talos-secrets");
  if (bundle === undefined) return;
  // Also without a backup: an unfinished one may have created the volumes' repository.
  if ((await readBackups(place.storage, castle.name, 0)).length === 0 && !(await isInitialized(place)))
    return;
  const entries = [...(await readSecrets(store))].filter(([name]) => names.some((wanted) => wanted === name));
  const record = {
    at: now().toISOString(),
    origin: { cluster: clusterIdentity(bundle).id, hypervisor: nameHypervisor(castle) },
    secrets: Object.fromEntries(entries.map(([name, value]) => [name, value.reveal()])),
  };
  const recipient = await resolveRecipients(context, store, place.storage);
  await runPhase(report, "backup-keys", `Keys for earlier backups in ${place.storage.description}`, () =>
    writeRotationRecord(place, record, recipient),
  );
}
