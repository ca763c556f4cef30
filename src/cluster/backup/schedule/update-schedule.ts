import { readFile } from "node:fs/promises";
import { completeBackups } from "../files/complete-backups.ts";
import { parseSftpAddress } from "../../../clients/storage/sftp/address.ts";
import { readPartlyDescribed } from "../files/stored-backups.ts";
import { locateUsualFolder } from "../location/folder.ts";
import { awaitingLogin } from "../../secrets/secret-history.ts";
import { proveSchedule } from "./prove-schedule.ts";
import { assertWritable } from "./location-test.ts";
import { addAccess, readStoredAccess } from "../location/access.ts";
import type { S3Access, ScheduleAccess } from "../../../formats/secrets/backup-access.ts";
import { LOOK_DEADLINE_MS, openBackupStorage } from "../open-storage.ts";
import type { CastleContext, SpecFile } from "../../context/context.ts";
import type { setUpNas } from "../location/nas-setup.ts";
import { loadUserIdentity, openSecretStore, openStoreFile } from "../../secrets/secret-store.ts";
import { parseSpecFile, readSpecText } from "../../config/spec-file.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { runStep, warnOnFailure } from "../../../support/journal/step.ts";
import { requireAgreement } from "../../infrastructure/agreement.ts";
import { installSchedule, planProtection, removeSchedule } from "./install-schedule.ts";
import {
  assertCurrentIdentity,
  describeWeakening,
  listFormerRecipients,
  listRecorded,
  readProtection,
  readSavedProtection,
  replaceRecipients,
} from "../take/protection.ts";
import { syncLineage } from "../lineage/lineage.ts";
import { assertNotStale } from "../lineage/stale-location.ts";
import type { Protection } from "../../../formats/backup/schedule.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { hasEffect } from "../../infrastructure/effects.ts";
import {
  queryRunningCluster,
  requireApi,
  withApiRetry,
  withClusterAccess,
} from "../../infrastructure/cluster-access.ts";
import { assertNothingUnfinished } from "../../infrastructure/ledger/unfinished.ts";
import { deriveRecipient, findKeysFor } from "../../../clients/secrets/age.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import { findUnwatchedSchedule } from "../../../spec/alerts.ts";
import { hasLabServices } from "../../../spec/lab.ts";
import type { Secret } from "../../../support/secret.ts";
import { ensureVolumesKey } from "../volumes/repository.ts";
import { isIdentityLasting, resolveRecipients } from "../take/recipients.ts";

type ScheduleRun = Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal" | "confirm">;

type SftpSetup = typeof setUpNas;

const logInOnce: SftpSetup = async (...inputs) =>
  (await import("../location/sftp-login.ts")).setUpSftp(...inputs);

const STEP = { id: "backup-schedule", title: "Backup schedule" };
const S3_TIMEOUT_MS = 10_000;
const STALE_HINT =
  "the schedule was not changed; if this checkout is out of date, update it and run castle up";

/**
 * Checks the key of the schedule before `castle up` changes anything, and sets up the login to a NAS.
 * @throws CastleError backup/schedule
 */
export async function checkScheduleAccess(context: CastleContext): Promise<ScheduleAccess | undefined> {
  const { castle, report } = context;
  const { schedule, to = "" } = castle.backup ?? {};
  const logIn: SftpSetup = async (...inputs) => {
    const access = await (await import("../location/nas-setup.ts")).setUpNas(...inputs);
    awaitingLogin.delete(castle);
    // The server may have refused the latest version of the secrets. A new schedule writes another one.
    if (schedule === undefined) await openStoreFile(context)?.archive();
    return access;
  };
  if (schedule !== undefined) return resolveAccess(context, openSecretStore(context, report), logIn);
  // Only backups need this login, so the cluster comes up without it.
  if (to.startsWith("sftp://") && locateUsualFolder(context).isRemote === true)
    await warnOnFailure(report, logIn(context, openSecretStore(context, report), parseSftpAddress(to)));
  return undefined;
}

/** For a dry run, which does not try a key, because that writes to the bucket. @throws CastleError backup/schedule */
export async function assertScheduleHasKey(context: CastleContext): Promise<void> {
  if (context.castle.backup.to?.startsWith("s3://") && !context.env["AWS_ACCESS_KEY_ID"])
    await checkScheduleAccess(context);
}

/**
 * Updates the backup schedule after an operation that has changed the nodes, the spec or the secrets.
 * @param required without it, a failure is only a warning
 */
export async function updateScheduleAfter(
  context: CastleContext,
  run: CastleRun,
  required?: { readonly access: ScheduleAccess | undefined },
): Promise<void> {
  if (!hasEffect(run.effects ?? [], "reconcile", "upgrade", "repair-members", "rotate")) return;
  const update = updateSchedule(context, run, required?.access);
  await (required === undefined ? warnOnFailure(run.report, update) : update);
}

/**
 * Asks the questions of `updateScheduleAfter` before an outdated checkout restarts nodes. It asks nothing if the API is
 * down, because the change of the nodes may be the fix.
 * @throws CastleError lifecycle/needs-yes
 */
export async function confirmScheduleEarly(
  run: ScheduleRun,
  access: ScheduleAccess | undefined,
): Promise<void> {
  if (!(await knowsSchedule(run))) return;
  const before = await queryRunningCluster(run, (api, signal) => readProtection(run.store, api, signal));
  await confirmWeakening(run, before, access);
}

/** Whether castle.yaml or the store has a schedule. A checkout from before the schedule has none, and leaves it running. */
async function knowsSchedule({ castle, store }: ScheduleRun): Promise<boolean> {
  return castle.backup.schedule !== undefined || (await store.get("backup-credentials")) !== undefined;
}

async function updateSchedule(
  context: CastleContext,
  run: CastleRun,
  checked: ScheduleAccess | undefined,
): Promise<void> {
  const {
    castle: { name, backup },
    store,
    report,
    effects = [],
  } = run;
  if (!(await knowsSchedule(run))) return;
  const { castle, text: spec } = hasEffect(effects, "edit-spec", "upgrade")
    ? await readAgain(context)
    : context;
  const edited = { ...run, castle, infrastructure: run.infrastructure.of(castle) };
  await withClusterAccess(edited, async (cluster) => {
    const api = requireApi(name, cluster.api);
    // A restored etcd has the settings from the time of its backup.
    const saved = hasEffect(effects, "restore-etcd") ? await readSavedProtection(store) : undefined;
    const before = saved ?? (await withApiRetry(run, () => readProtection(store, api, run.signal)));
    if (backup.schedule === undefined) {
      await confirmWeakening(run, before, undefined);
      if (await withApiRetry(run, () => removeSchedule(run, api)))
        report({ type: "skipped", ...STEP, reason: "removed; existing backups are kept" });
      return;
    }
    await runStep(report, STEP, async () => {
      await assertNothingUnfinished(run);
      const access = await agreeOnAccess(edited, before, checked ?? (await resolveAccess(context, store)));
      const identity = await loadUserIdentity(context);
      const storage = openBackupStorage(addAccess(context, access));
      // Also without claims: the Job cannot add a key to the store when the first one appears.
      const volumesKey = await ensureVolumesKey(store, { storage, castle: name }, identity);
      const recipient = await (before === undefined
        ? resolveRecipients(context, store, storage)
        : agreeOnRecipients(context, run, before, identity));
      const lineage = await withApiRetry(run, () => syncLineage(edited, api));
      if (before?.place !== backup.to)
        await warnOnFailure(report, assertNotStale({ storage, castle: name }, lineage));
      await withApiRetry(run, () => installSchedule(edited, api, { spec, recipient, access, volumesKey }));
      // The cluster cannot decrypt earlier backups to find out whether they are its own.
      if (checked !== undefined) await warnOnFailure(report, describeBackups(context, access, identity));
      if (checked !== undefined) warnIfUnwatched(edited);
      return { detail: `"${backup.schedule}" UTC to ${backup.to}` };
    });
    if (checked !== undefined) await proveSchedule(edited, api);
  });
}

function warnIfUnwatched({ castle, report }: CastleRun): void {
  const found = findUnwatchedSchedule(castle);
  if (found !== undefined) report({ type: "warning", message: found.message, hint: found.hint });
}

async function describeBackups(
  context: CastleContext,
  access: ScheduleAccess,
  identity: Secret,
): Promise<void> {
  const storage = openBackupStorage(addAccess(context, access));
  const quick = openBackupStorage(addAccess(context, access), undefined, LOOK_DEADLINE_MS);
  await completeBackups(storage, await readPartlyDescribed(quick, context.castle.name), {
    identity,
    saves: true,
  });
}

/**
 * Asks before the schedule is stopped or weakened. It does not ask if the only change is the S3 key in the environment,
 * because the stored key can be used instead.
 * @param access undefined if castle.yaml has no schedule
 * @throws CastleError lifecycle/needs-yes
 */
async function confirmWeakening(
  run: ScheduleRun,
  before: Protection | undefined,
  access: ScheduleAccess | undefined,
): Promise<void> {
  if (before === undefined) return;
  if (access === undefined)
    return requireAgreement(
      run,
      `stop the scheduled backups to ${before.place}, and their alerts`,
      STALE_HINT,
    );
  const what = await describeChanges(run, before, access);
  if (what === "") return;
  const stored = (await readStoredAccess(run.store)) ?? access;
  if ((await describeChanges(run, before, stored)) !== "") await requireAgreement(run, what, STALE_HINT);
}

async function describeChanges(
  run: ScheduleRun,
  before: Protection,
  access: ScheduleAccess,
): Promise<string> {
  return describeWeakening(before, await planProtection(run, access)).join(", and ");
}

/**
 * Without the user's agreement, a key from the environment is ignored, and any other change stops the run.
 * @throws CastleError lifecycle/needs-yes
 */
async function agreeOnAccess(
  run: CastleRun,
  before: Protection | undefined,
  access: ScheduleAccess,
): Promise<ScheduleAccess> {
  if (before === undefined) return access;
  await confirmWeakening(run, before, access);
  const what = await describeChanges(run, before, access);
  if (what === "" || (await run.confirm?.(what)) === true) return access;
  run.report({
    type: "warning",
    message: "Scheduled backups keep their stored key and server, and ignore those in the environment",
    hint: `castle up --yes would ${what}`,
  });
  return (await readStoredAccess(run.store)) ?? access;
}

/** Only a rotation removes a recipient: this machine may have generated its identity a moment ago. */
async function agreeOnRecipients(
  context: CastleContext,
  { confirm, report, store }: CastleRun,
  { recipient, formerRecipients = [] }: Protection,
  identity: Secret,
): Promise<string> {
  const own = await deriveRecipient(identity);
  const former = [...formerRecipients, ...(await listFormerRecipients(store))];
  const current = recipient.split(" ").filter((one) => !former.includes(one));
  // The rotation was interrupted before it reached the schedule.
  if (current.length === 0) return (await listRecorded(store)).join(" ") || recipient;
  if ((await findKeysFor(identity, current)).length > 0) {
    // The store is from before the rotation, but this machine has the new key.
    if (former.includes(own)) await replaceRecipients(store, await findKeysFor(identity, former), current);
    return recipient;
  }
  assertCurrentIdentity(own, former);
  const question = `let this machine's age identity (${own}) read scheduled backups too`;
  if (isIdentityLasting(context) && (await confirm?.(question)) === true) return `${recipient} ${own}`;
  report({
    type: "warning",
    message: `This machine's age identity cannot read the scheduled backups, which are encrypted for ${recipient}`,
    hint: "set CASTLE_AGE_IDENTITY to that identity; or, to add this one for future backups: castle up --yes",
  });
  return recipient;
}

async function readAgain(context: CastleContext): Promise<SpecFile> {
  return parseSpecFile(context, { file: context.path, text: await readSpecText(context, context.path) });
}

/**
 * The key in the environment if it can write to the bucket, otherwise the stored one: a shell may have a key for something else.
 * For SFTP, castle's own key if the server accepts it.
 * @throws CastleError backup/schedule
 */
export async function resolveAccess(
  context: CastleContext,
  store: Pick<SecretStore, "get" | "put">,
  logIn = logInOnce,
): Promise<ScheduleAccess> {
  const { to = "" } = context.castle.backup;
  const address = to.startsWith("sftp://") ? parseSftpAddress(to) : undefined;
  const found = await readStoredAccess(store);
  const s3 = address === undefined && found !== undefined && "accessKey" in found ? found : undefined;
  if (s3 !== undefined && (context.env["AWS_ACCESS_KEY_ID"] ?? "") === "") return s3;
  const stored = found?.endpoint === address?.endpoint ? found : s3;
  try {
    if (address === undefined) return await readGivenAccess(context, s3);
    assertPodsReach(context, address.endpoint, "use an address that the nodes can reach in backup.to");
    return await logIn(context, store, address);
  } catch (cause) {
    if (!isFailure(cause)) throw cause;
    if (stored === undefined)
      throw scheduleError(`backup.schedule cannot be set up. ${cause.message}`, cause.hint);
    const message = `${cause.message}. Scheduled backups keep their stored key`;
    context.report({
      type: "warning",
      message,
      ...(address && cause.hint !== undefined && { hint: cause.hint }),
    });
    return stored;
  }
}

/** The key in the environment, once it has written to the bucket. @throws CastleError backup/place, backup/schedule */
export async function readGivenAccess(
  context: CastleContext,
  stored: S3Access | undefined,
): Promise<S3Access> {
  const timeout = AbortSignal.timeout(S3_TIMEOUT_MS);
  const signal = AbortSignal.any([context.signal, timeout]);
  const storage = openBackupStorage({ ...context, signal }, undefined, S3_TIMEOUT_MS);
  if (!("s3" in storage.location)) throw new Error("expected an S3 location");
  const { endpoint, credentials, authorityFile } = storage.location.s3;
  const { region, accessKey, secretKey, sessionToken } = credentials;
  if (sessionToken !== undefined) {
    throw scheduleError(
      "AWS_SESSION_TOKEN is set, so the key would expire",
      "export a permanent key for this bucket, and unset AWS_SESSION_TOKEN",
    );
  }
  assertPodsReach(context, endpoint);
  const isKnown =
    stored?.endpoint === endpoint &&
    stored.accessKey === accessKey &&
    stored.secretKey === secretKey.reveal();
  await (isKnown ? storage.list() : assertWritable(storage, context.castle.name)).catch((error: unknown) => {
    throw timeout.aborted
      ? scheduleError(`${endpoint} did not respond within ${S3_TIMEOUT_MS / 1000} s`)
      : error;
  });
  // Node.js has ignored an unreadable file too, and the server was trusted without it.
  const isPrivate = authorityFile !== undefined && endpoint.startsWith("https:");
  const authority = isPrivate ? await readFile(authorityFile, "utf8").catch(() => undefined) : undefined;
  return { endpoint, region, accessKey, secretKey: secretKey.reveal(), authority };
}

function assertPodsReach({ castle }: CastleContext, endpoint: string, hint?: string): void {
  if (!hasLabServices(castle) && /^(?:localhost|127\.[\d.]+|\[::1\])$/.test(new URL(endpoint).hostname))
    throw scheduleError(`The cluster cannot reach ${endpoint}`, hint);
}

function scheduleError(
  message: string,
  hint = "set AWS_ENDPOINT_URL_S3 to an address that this machine and the nodes can reach",
): CastleError {
  return new CastleError("backup/schedule", { message, hint });
}
