import { readFile } from "node:fs/promises";
import { deriveRecipient } from "../backup/archive.ts";
import { readStoredAccess, type S3Access } from "../volumes/schedule/settings.ts";
import { CastleError } from "../errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../errors/failure.ts";
import { runStep, warnOnFailure } from "../journal/step.ts";
import { installSchedule, removeSchedule } from "../lifecycle/backup/install-schedule.ts";
import type { CastleRun } from "../lifecycle/castle-run.ts";
import { withApiRetry, withClusterAccess } from "../lifecycle/infrastructure/cluster-access.ts";
import { assertNothingUnfinished } from "../lifecycle/infrastructure/ledger/unfinished.ts";
import { requireApi } from "../lifecycle/upgrade/running-versions.ts";
import type { SecretStore } from "../secrets/store.ts";
import { listStorageNodes } from "../spec/workload-nodes.ts";
import { ensureVolumesKey } from "../volumes/repository.ts";
import { addAccess, openBackupStorage } from "./backups.ts";
import type { CastleContext, SpecFile } from "./context.ts";
import { loadUserIdentity, openSecretStore } from "./secret-store.ts";
import { parseSpecFile, readSpecText } from "./spec-file.ts";

const SPEC_EDITORS: ReadonlySet<string> = new Set(["scale", "shift", "upgrade"]);
/** Commands that may change a running cluster's nodes, spec or secrets. A throwaway cluster has another verb. */
const UPDATERS: ReadonlySet<string> = new Set([
  ...SPEC_EDITORS,
  "up",
  "rebuild",
  "restore",
  "replace",
  "ghosts",
]);

const STEP = { id: "backup-schedule", title: "Backup schedule" };
const S3_TIMEOUT_MS = 10_000;

/**
 * Wraps an operation so that it updates the backup schedule once it has succeeded. Only `up` fails because of the
 * schedule: a repair must not depend on S3.
 * @throws CastleError backup/schedule, before anything has changed
 */
export async function addScheduleUpdate<T>(
  context: CastleContext,
  verb: string,
  operation: (run: CastleRun) => Promise<T>,
): Promise<(run: CastleRun) => Promise<T>> {
  if (!UPDATERS.has(verb)) return operation;
  const isChecked = verb === "up" && context.castle.backup?.schedule !== undefined;
  const access = isChecked
    ? await resolveAccess(context, openSecretStore(context, context.report))
    : undefined;
  return async (run) => {
    const result = await operation(run);
    const update = updateSchedule({ ...context, signal: run.signal }, run, verb, access);
    if (verb !== "up") warnOnFailure(run.report, update);
    await (verb === "up" ? update : update.catch(ignoreFailure));
    return result;
  };
}

async function updateSchedule(
  context: CastleContext,
  run: CastleRun,
  verb: string,
  checked: S3Access | undefined,
): Promise<void> {
  const {
    castle: { name, backup },
    store,
    report,
  } = run;
  if (backup?.schedule === undefined && (await store.get("backup-credentials")) === undefined) return;
  const { castle, text: spec } = SPEC_EDITORS.has(verb) ? await readAgain(context) : context;
  const edited = { ...run, castle, infrastructure: run.infrastructure.of(castle) };
  await withClusterAccess(edited, async (cluster) => {
    const api = requireApi(name, cluster.api);
    if (backup?.schedule === undefined) {
      if (await withApiRetry(run, () => removeSchedule(run, api)))
        report({ type: "skipped", ...STEP, reason: "removed; existing backups are kept" });
      return;
    }
    await runStep(report, STEP, async () => {
      await assertNothingUnfinished(run);
      const access = checked ?? (await resolveAccess(context, store));
      const identity = await loadUserIdentity(context);
      const place = { storage: openBackupStorage(addAccess(context, access)), castle: name };
      const volumesKey =
        listStorageNodes(castle).length === 0 ? undefined : await ensureVolumesKey(store, place, identity);
      const inputs = { spec, recipient: await deriveRecipient(identity), access, volumesKey };
      await withApiRetry(run, () => installSchedule(edited, api, inputs));
      return { detail: `"${backup.schedule}" UTC to ${backup.to}` };
    });
  });
}

async function readAgain(context: CastleContext): Promise<SpecFile> {
  return parseSpecFile(context, { file: context.path, text: await readSpecText(context, context.path) });
}

/**
 * The key in the environment if it lists the bucket, otherwise the stored one: a shell may have a key for something else.
 * @throws CastleError backup/schedule
 */
export async function resolveAccess(
  context: CastleContext,
  store: Pick<SecretStore, "get">,
): Promise<S3Access> {
  const stored = await readStoredAccess(store);
  if (stored !== undefined && (context.env["AWS_ACCESS_KEY_ID"] ?? "") === "") return stored;
  try {
    return await readGivenAccess(context);
  } catch (cause) {
    if (!isFailure(cause)) throw cause;
    if (stored === undefined)
      throw scheduleError(`backup.schedule cannot be set up. ${cause.message}`, cause.hint);
    context.report({ type: "warning", message: `${cause.message}. Scheduled backups keep their stored key` });
    return stored;
  }
}

async function readGivenAccess(context: CastleContext): Promise<S3Access> {
  const timeout = AbortSignal.timeout(S3_TIMEOUT_MS);
  const storage = openBackupStorage({ ...context, signal: AbortSignal.any([context.signal, timeout]) });
  if (!("s3" in storage.location)) throw new Error("the spec allows a schedule only with S3");
  const { endpoint, credentials, authorityFile } = storage.location.s3;
  const { region, accessKey, secretKey, sessionToken } = credentials;
  if (sessionToken !== undefined) {
    throw scheduleError(
      "AWS_SESSION_TOKEN is set, so the key would expire",
      "export a permanent key for this bucket, and unset AWS_SESSION_TOKEN",
    );
  }
  if (
    context.castle.hypervisor.kind !== "lab" &&
    /^https?:\/\/(?:localhost|127\.[\d.]+|\[::1\])(?:[:/]|$)/.test(endpoint)
  ) {
    throw scheduleError(`The cluster cannot reach ${endpoint}`);
  }
  await storage.list().catch((error: unknown) => {
    throw timeout.aborted
      ? scheduleError(`${endpoint} did not respond within ${S3_TIMEOUT_MS / 1000} s`)
      : error;
  });
  // Node.js has ignored an unreadable file too, and the server was trusted without it.
  const isPrivate = authorityFile !== undefined && endpoint.startsWith("https:");
  const authority = isPrivate ? await readFile(authorityFile, "utf8").catch(() => undefined) : undefined;
  return { endpoint, region, accessKey, secretKey: secretKey.reveal(), authority };
}

function scheduleError(
  message: string,
  hint = "set AWS_ENDPOINT_URL_S3 to an address that this machine and the nodes can reach",
): CastleError {
  return new CastleError("backup/schedule", { message, hint });
}
