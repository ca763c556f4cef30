import { backupFileName } from "../../../formats/backup/file-name.ts";
import { sendPing, warnOfPing } from "../files/ping.ts";
import type { Lineage } from "../../../formats/backup/lineage.ts";
import { nameHypervisor } from "../../../formats/backup/origin.ts";
import type { Retention } from "../../../formats/backup/schedule.ts";
import { resolveRetention, type RetentionKeys } from "../files/retention.ts";
import { writeClusterLineage } from "../lineage/cluster-record.ts";
import { type RecallRun, readStoredLineage, recallLineage, saveLineage } from "../lineage/lineage.ts";
import { findStaleLocation } from "../lineage/stale-location.ts";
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
 * @param run the operation that the backup is part of, if any
 * @throws CastleError lifecycle/not-raised, lab/not-running, talos/…, backup/…
 */
export async function takeBackup(
  context: CastleContext,
  { save, ...options }: BackupRequest,
  run?: CastleRun,
): Promise<BackupLocation & CreatedBackup> {
  const { castle, text: spec, report, now, signal } = run === undefined ? context : { ...context, ...run };
  const target = openTarget(context, options);
  const { storage, retention, isUsual } = target;
  const infrastructure = run?.infrastructure ?? (await requireInfrastructure(context));
  if (run === undefined) await checkSecrets(context);
  const store = run?.store ?? openSecretStore(context, report);
  await openSecrets({ castle, infrastructure, store, signal, save });
  await prepareSftp(context, store, storage);
  const place = { store, storage, castle: castle.name, report };
  const access = { castle, infrastructure, store, signal };
  const { lineage, responds } = await checkLineage(access, target, options);
  const stored = await readStoredLineage(store);
  // The store is in Git, so it is written only if it lacks the lineage, or if etcd may be about to be deleted.
  const isCopied =
    save !== undefined || stored?.id !== lineage.id || stored.hypervisor !== lineage.hypervisor;
  const remember = async (backup: NonNullable<Lineage["last"]>) => {
    const next = { ...lineage, counter: backup.counter, ...(isUsual && { last: backup }) };
    if (responds)
      await warnOnFailure(
        report,
        queryRunningCluster(access, (api, brief) => writeClusterLineage(api, next, brief)),
      );
    if (isCopied) await warnOnFailure(report, saveLineage(store, next));
  };
  const created = await createBackup({
    lineage,
    remember,
    castle,
    infrastructure,
    store,
    recipient: await resolveRecipients(context, store, storage),
    spec,
    identity: await loadUserIdentity(context),
    storage,
    retention: save === undefined ? await resolveSafeRetention(place, retention) : {},
    save,
    report,
    now,
    signal,
  });
  warnOfUntested(context, created.versions);
  // The key that opens the file is a recipient anyway, so a backup does not write to the checkout for that.
  await (openStoreFile(context)?.archive() ?? recordRecipient(context, store, true));
  const recovery = formatRecoveryList(await takeRecoveryList(context, storage.description));
  if (recovery.length > 0) report({ type: "warning", message: recovery.join("\n") });
  if (isUsual && save === undefined) await ping({ castle, report, signal }, created);
  return { ...created, storage };
}

/** @throws CastleError backup/stale-location */
async function checkLineage(
  run: RecallRun,
  { storage, isUsual }: OpenedTarget,
  { newLocation = false }: BackupRequest,
) {
  const { responds, ...recalled } = await recallLineage(run);
  const lineage = { ...known(recalled.lineage), hypervisor: nameHypervisor(run.castle) };
  const stale =
    isUsual && !newLocation && (await findStaleLocation({ storage, castle: run.castle.name }, lineage));
  if (stale) throw stale;
  return { lineage, responds };
}

/** Pings only without a schedule. Otherwise a manual backup would hide that the scheduled ones have stopped. */
async function ping(
  { castle, report, signal }: Pick<CastleRun, "castle" | "report" | "signal">,
  backup: CreatedBackup,
) {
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
  const { castle, now, report } = context;
  const target = openTarget(context, options);
  const { storage, retention: wanted } = target;
  const name = backupFileName({ castle: castle.name, taken: now() });
  await checkSecrets(context);
  const store = openSecretStore(context, report);
  const run = { ...context, store, infrastructure: await requireInfrastructure(context) };
  await assertBackupPossible(run);
  const { lineage } = await checkLineage(run, target, options);
  await resolveRecipients(context, store, storage);
  const retention = await resolveSafeRetention({ store, storage, castle: castle.name, report }, wanted);
  const removed = await previewRetention({ castle, storage, retention, now, lineage }, () =>
    loadUserIdentity(context, name),
  );
  return { storage, name, removed };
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
