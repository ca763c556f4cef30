import { backupFileName } from "../../../formats/backup/file-name.ts";
import { sendPing, warnOfPing } from "../files/ping.ts";
import type { Retention } from "../files/retention.ts";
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
import type { Castle } from "../../../spec/castle.ts";
import { expandValues } from "../../../spec/locked-files.ts";
import { checkSecrets } from "../../secrets/current-secrets.ts";
import { recordRecipient, resolveRecipients } from "./recipients.ts";
import { formatRecoveryList, takeRecoveryList } from "./recovery-list.ts";
import { warnOfUntested } from "../../config/untested-warning.ts";

/** Each overrides the section `backup` of castle.yaml. */
export interface BackupOptions {
  readonly to?: string;
  readonly keep?: number;
  readonly keepDays?: number;
}

interface BackupRequest extends BackupOptions {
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
  const { storage, retention, isUsual } = openTarget(context, options);
  const infrastructure = run?.infrastructure ?? (await requireInfrastructure(context));
  if (run === undefined) await checkSecrets(context);
  const store = run?.store ?? openSecretStore(context, report);
  await openSecrets({ castle, infrastructure, store, signal, save });
  await prepareSftp(context, store, storage);
  const place = { store, storage, castle: castle.name, report };
  const created = await createBackup({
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
  options: BackupOptions,
): Promise<BackupLocation & Pick<CreatedBackup, "removed">> {
  const { castle, now, report } = context;
  const { storage, retention: wanted } = openTarget(context, options);
  const name = backupFileName({ castle: castle.name, taken: now() });
  await checkSecrets(context);
  const store = openSecretStore(context, report);
  await assertBackupPossible({ ...context, store, infrastructure: await requireInfrastructure(context) });
  await resolveRecipients(context, store, storage);
  const retention = await resolveSafeRetention({ store, storage, castle: castle.name, report }, wanted);
  const removed = await previewRetention({ castle, storage, retention, now, store }, () =>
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
    retention: resolveRetention(isUsual ? context.castle.backup : undefined, options),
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

/** @param backup undefined for another location, such as an archive, where only flags delete backups */
function resolveRetention(
  backup: Castle["backup"] | undefined,
  { keep, keepDays }: BackupOptions,
): Retention {
  const count = keep ?? backup?.keep;
  const days = keepDays ?? backup?.keepDays;
  return { ...(count === undefined ? {} : { count }), ...(days === undefined ? {} : { days }) };
}
