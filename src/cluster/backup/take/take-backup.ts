import { backupFileName } from "../../../formats/backup/file-name.ts";
import { sendPing, warnOfPing } from "../files/ping.ts";
import type { Lineage } from "../../../formats/backup/lineage.ts";
import { nameHypervisor } from "../../../formats/backup/origin.ts";
import type { Retention } from "../../../formats/backup/schedule.ts";
import { resolveRetention, type RetentionKeys } from "../files/retention.ts";
import { writeClusterLineage } from "../lineage/cluster-record.ts";
import { readStoredLineage, recallLineage, saveLineage } from "../lineage/lineage.ts";
import { assertNotStale } from "../lineage/stale-location.ts";
import { queryRunningCluster } from "../../infrastructure/cluster-access.ts";
import { warnOnFailure } from "../../../support/journal/step.ts";
import { known } from "../../../spec/known.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import { assertAccepted, describeUsualPlace, locateUsualFolder } from "../location/folder.ts";
import type { BackupLocation } from "../find-backups.ts";
import { openBackupStorage } from "../open-storage.ts";
import type { CastleContext } from "../../context/context.ts";
import { requireInfrastructure } from "../../hypervisor/infrastructure.ts";
import { loadUserIdentity, openSecretStore, openStoreFile } from "../../secrets/secret-store.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import {
  assertBackupPossible,
  type BackupRun,
  createBackup,
  type CreatedBackup,
  openSecrets,
  previewRetention,
} from "./create-backup.ts";
import { resolveSafeRetention } from "../schedule/outdated.ts";
import type { SaveRequest } from "../save/save-request.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { expandValues } from "../../../spec/locked-files.ts";
import { checkSecrets } from "../../secrets/current-secrets.ts";
import { recordRecipient, resolveRecipients } from "./recipients.ts";
import { formatRecoveryList, takeRecoveryList } from "./recovery-list.ts";
import { warnOfUntested } from "../../config/untested-warning.ts";

/** Each overrides the section `backup` of castle.yaml. */
export interface BackupOptions extends RetentionKeys {
  readonly to?: string;
}

export interface BackupRequest extends BackupOptions {
  /** The owner confirms that the usual location lacks the cluster's last backup. */
  readonly newLocation?: boolean;
  readonly save?: SaveRequest;
}

/**
 * Writes a backup, and deletes those that the retention rules no longer keep.
 * @param outer the operation that the backup is part of, if any
 * @throws CastleError lifecycle/not-raised, lab/not-running, talos/…, backup/…
 */
export async function takeBackup(
  context: CastleContext,
  request: BackupRequest,
  outer?: CastleRun,
): Promise<BackupLocation & CreatedBackup> {
  const run = await openRun(context, request, outer);
  const { store, storage, isUsual, save, report } = run;
  await openSecrets(run);
  await prepareSftp(context, store, storage);
  const checked = await checkTarget(context, run);
  const { lineage, responds } = checked;
  const stored = await readStoredLineage(store);
  // The store is in Git, so it is written only if it lacks the lineage, or if etcd may be about to be deleted.
  const isCopied =
    save !== undefined || stored?.id !== lineage.id || stored.hypervisor !== lineage.hypervisor;
  const remember = async (backup: NonNullable<Lineage["last"]>) => {
    const next = { ...lineage, counter: backup.counter, ...(isUsual && { last: backup }) };
    if (responds)
      await warnOnFailure(
        report,
        queryRunningCluster(run, (api, brief) => writeClusterLineage(api, next, brief)),
      );
    if (isCopied) await warnOnFailure(report, saveLineage(store, next));
  };
  const created = await createBackup({
    ...run,
    ...checked,
    remember,
    identity: await loadUserIdentity(context),
  });
  warnOfUntested(context, created.versions);
  // The key that opens the file is a recipient anyway, so a backup does not write to the checkout for that.
  await (openStoreFile(context)?.archive() ?? recordRecipient(context, store, true));
  const recovery = formatRecoveryList(await takeRecoveryList(context, storage.description));
  if (recovery.length > 0) report({ type: "warning", message: recovery.join("\n") });
  if (isUsual && save === undefined) await ping(run, created);
  return { ...created, storage };
}

type TargetRun = Omit<BackupRun, "lineage" | "remember" | "recipient" | "identity"> &
  OpenedTarget & { readonly newLocation: boolean };

async function openRun(
  context: CastleContext,
  request: BackupRequest,
  outer?: CastleRun,
): Promise<TargetRun> {
  const { castle, text: spec, report, now, signal } = { ...context, ...outer };
  const { save, newLocation = false } = request;
  const target = openTarget(context, request);
  const infrastructure = outer?.infrastructure ?? (await requireInfrastructure(context));
  if (outer === undefined) await checkSecrets(context);
  const store = outer?.store ?? openSecretStore(context, report);
  return { ...target, castle, spec, infrastructure, store, save, newLocation, report, now, signal };
}

/** Only reads. @throws CastleError backup/stale-location, secrets/identity */
async function checkTarget(context: CastleContext, run: TargetRun) {
  const { castle, store, storage, report } = run;
  const place = { store, storage, castle: castle.name, report };
  const { responds, ...recalled } = await recallLineage(run);
  const lineage = { ...known(recalled.lineage), hypervisor: nameHypervisor(castle) };
  if (run.isUsual && !run.newLocation) await assertNotStale(place, lineage);
  const recipient = await resolveRecipients(context, store, storage);
  const retention = run.save === undefined ? await resolveSafeRetention(place, run.retention) : {};
  return { lineage, responds, recipient, retention };
}

/** Pings only without a schedule. Otherwise a manual backup would hide that the scheduled ones have stopped. */
async function ping({ castle, report, signal }: TargetRun, backup: CreatedBackup) {
  if (castle.backup.ping === undefined || castle.backup.schedule !== undefined) return;
  try {
    const token = castle.backup.pingToken && expandValues(castle, castle.backup.pingToken);
    const result = await sendPing(expandValues(castle, castle.backup.ping), backup, signal, token);
    if ("reason" in result) report(warnOfPing(result));
  } catch (error) {
    if (!isFailure(error)) throw error;
    report(warnOfPing({ state: "failed", reason: error.message }));
  }
}

/** Where `takeBackup` would write, and the backups that it would delete. */
export async function planBackup(
  context: CastleContext,
  options: BackupRequest,
): Promise<BackupLocation & Pick<CreatedBackup, "removed">> {
  const name = backupFileName({ castle: context.castle.name, taken: context.now() });
  const run = await openRun(context, options);
  await assertBackupPossible(run);
  const checked = await checkTarget(context, run);
  const removed = await previewRetention({ ...run, ...checked }, () => loadUserIdentity(context, name));
  return { storage: run.storage, name, removed };
}

export interface OpenedTarget {
  readonly storage: BackupStorage;
  readonly isUsual: boolean;
  readonly retention: Retention;
}

export function openTarget(context: CastleContext, options: BackupOptions): OpenedTarget {
  if (options.to === undefined) assertAccepted(locateUsualFolder(context));
  const storage = openBackupStorage(context, options.to);
  const isUsual = options.to === undefined || describeUsualPlace(context) === storage.description;
  return {
    storage,
    isUsual,
    // In another location, such as an archive, only flags delete backups.
    retention: resolveRetention(isUsual ? context.castle.backup : {}, options),
  };
}

/** Creates castle's key. Until the server accepts it, a key of the user will do. */
async function prepareSftp(
  context: CastleContext,
  store: SecretStore,
  storage: BackupStorage,
): Promise<void> {
  if (!("sftp" in storage.location)) return;
  const { setUpSftp } = await import("../location/sftp-login.ts");
  await setUpSftp(context, store, storage.location.sftp.address).catch(async (error: unknown) => {
    if (!isFailure(error) || error.details["isRefused"] !== true) throw error;
    await storage.list();
    context.report({
      type: "warning",
      message: `${error.message}, but accepts yours`,
      hint: error.hint ?? "",
    });
  });
}
