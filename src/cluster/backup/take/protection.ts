import { keepsAll } from "../files/retention.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { Secrets } from "../../../clients/kubernetes/model/core.ts";
import { find } from "../../../clients/kubernetes/model/read.ts";
import { deriveRecipient } from "../../../clients/secrets/age.ts";
import { joinKeys, readFormerKeys } from "../../../clients/secrets/former-keys.ts";
import { formatRecipients } from "../../../clients/secrets/recipients.ts";
import { RECIPIENTS } from "../../../formats/secrets/names.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import { parseJson } from "../../../support/json.ts";
import { Secret } from "../../../support/secret.ts";
import { STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";
import {
  SCHEDULE_FILES,
  SCHEDULE_FORMAT,
  protectionShape,
  type Protection,
} from "../../../formats/backup/schedule.ts";
import type { ScheduleAccess } from "../../../formats/secrets/backup-access.ts";
import { readStoredAccess } from "../location/access.ts";
import { SCHEDULE_NAME } from "../schedule/status.ts";
import { readIntactRecord, readReplaceableRecord } from "../../../clients/secrets/record.ts";

export const SCHEDULE_SECRET = { namespace: STORAGE_NAMESPACE, name: SCHEDULE_NAME };

/**
 * Reads the settings from the cluster, because this computer's store may be outdated. If the cluster has none, as after
 * a rebuild, returns the store's.
 */
export async function readProtection(
  store: Pick<SecretStore, "get">,
  api: Pick<KubernetesApi, "call">,
  signal: AbortSignal,
): Promise<Protection | undefined> {
  const installed = (await find(api, Secrets, { ...SCHEDULE_SECRET, signal }))?.data[SCHEDULE_FILES.settings];
  const settings = parseJson(Buffer.from(installed ?? "", "base64").toString());
  return protectionShape.safeParse(settings).data ?? readSavedProtection(store);
}

/** @throws CastleError secrets/unreadable */
export function readSavedProtection(store: Pick<SecretStore, "get">): Promise<Protection | undefined> {
  return readIntactRecord(store, "backup-settings", protectionShape);
}

/** `place` is undefined if the store does not record it. */
export type OutdatedSchedule = Partial<Pick<Protection, "place" | "format">>;

/** The schedule that an earlier version of castle has installed, according to the store. */
export async function readOutdatedProtection(
  store: Pick<SecretStore, "get">,
): Promise<OutdatedSchedule | undefined> {
  const saved = await readReplaceableRecord(store, "backup-settings", protectionShape);
  // A key without settings belongs to a schedule whose version and location are unknown.
  if (saved === undefined) return (await readStoredAccess(store)) && {};
  return (saved.format ?? 0) < SCHEDULE_FORMAT ? saved : undefined;
}

/** Secret stores do not support deletion, so a removed schedule is stored as empty values. */
export function saveProtection(
  store: Pick<SecretStore, "put">,
  protection?: Protection,
  access?: ScheduleAccess,
): Promise<void> {
  return store.put({
    "backup-credentials": new Secret(JSON.stringify(access ?? {})),
    "backup-settings": new Secret(
      JSON.stringify(protection === undefined ? {} : protectionShape.parse(protection)),
    ),
  });
}

export async function listFormerRecipients(store: SecretStore): Promise<string[]> {
  return Promise.all((await readFormerKeys(store, "former-age-identities")).map(deriveRecipient));
}

/** The recipients of the cluster's backups, including those of its schedule. */
export async function listRecorded(store: SecretStore): Promise<readonly string[]> {
  const recorded = (await store.get(RECIPIENTS))?.reveal().split("\n") ?? [];
  // Unreadable settings must not stop a backup. `recordRecipient` copies their recipients to the other entry.
  const scheduled =
    (await readReplaceableRecord(store, "backup-settings", protectionShape))?.recipient.split(" ") ?? [];
  const former = await listFormerRecipients(store);
  return [...new Set([...recorded, ...scheduled])].filter((one) => !former.includes(one));
}

/** One write, after which the store's file is encrypted for the new key. */
export async function replaceRecipients(
  store: SecretStore,
  old: readonly Secret[],
  next: readonly string[],
): Promise<void> {
  const former = [...(await readFormerKeys(store, "former-age-identities")), ...old];
  await store.put({ "former-age-identities": joinKeys(former), [RECIPIENTS]: formatRecipients(next) });
}

/** Keeps a machine that has missed a rotation from encrypting backups for the old key. @throws CastleError secrets/identity */
export function assertCurrentIdentity(own: string, former: readonly string[] = []): void {
  if (!former.includes(own)) return;
  throw new CastleError("secrets/identity", {
    message: `This machine uses the age identity ${own}, which castle rotate age-identity has replaced`,
    hint: 'get the new identity file, update this checkout, and run castle up; see "Update other machines" in docs/tasks/rotation.md',
  });
}

const RULES = ["count", "days", "daily", "weekly", "monthly"] as const;
/** Without `keepMonthly`, the monthly snapshots of a year stay. */
const UNSET_RULES = { monthly: 12 };

/** The changes that need the user's agreement. Each completes "This will …". */
export function describeWeakening(
  before: Protection,
  after: Omit<Protection, "recipient">,
): readonly string[] {
  const [from, to] = [before, after].map(({ place, s3 }) =>
    s3 === undefined ? place : `${place} at ${s3.endpoint}`,
  );
  const [was, is] = [before, after].map(({ retention }) => ({ ...UNSET_RULES, ...retention }));
  const isShorter = RULES.some((key) => (is?.[key] ?? 0) < (was?.[key] ?? 0));
  const { include = [], exclude = [] } = after.selection ?? {};
  const dropped = [
    ...(before.selection?.include ?? []).filter((entry) => !include.includes(entry)),
    ...exclude.filter((entry) => before.selection?.exclude?.includes(entry) !== true),
  ];
  const notified = new Set([...(after.alerts ?? []), ...(after.alertmanagerKeys ?? [])]);
  const stopped = (before.alerts ?? []).filter((key) => !notified.has(key));
  return [
    stopped.length > 0 && `stop the alerts of ${stopped.join(" and ")}`,
    dropped.length > 0 && `no longer select ${dropped.join(", ")} for scheduled backups`,
    from !== to && `send scheduled backups to ${to} instead of ${from}`,
    describeNewKey(before, after),
    !keepsAll(after.retention) &&
      (keepsAll(before.retention) || isShorter) &&
      `keep ${describeRetention(after)} instead of ${describeRetention(before)}`,
  ].filter((change) => change !== false);
}

function describeNewKey({ s3, sftp }: Protection, after: Pick<Protection, "s3" | "sftp">): string | false {
  if (s3 && after.s3 && (s3.accessKey !== after.s3.accessKey || s3.secretKey !== after.s3.secretKey))
    return `give the cluster the S3 key …${after.s3.accessKey.slice(-4)} instead of …${s3.accessKey.slice(-4)}`;
  if (sftp === undefined || after.sftp === undefined) return false;
  if (sftp.privateKey !== after.sftp.privateKey) return "give the cluster another SSH key";
  const isChanged = ([server, key]: [string, string]) => (sftp.hostKeys[server] ?? key) !== key;
  return (
    Object.entries(after.sftp.hostKeys).some(isChanged) && "let scheduled backups trust another SSH host key"
  );
}

function describeRetention({ retention }: Pick<Protection, "retention">): string {
  const { count, days } = retention;
  const rules = [
    count !== undefined && `the last ${count} backups`,
    days !== undefined && `backups for ${days} days`,
    ...RULES.slice(2).map((tier) => retention[tier] !== undefined && `${retention[tier]} ${tier} backups`),
  ];
  return keepsAll(retention) ? "all backups" : rules.filter((rule) => rule !== false).join(" and ");
}
