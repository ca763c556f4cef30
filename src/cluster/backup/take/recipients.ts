import { tryOpenBackup } from "../files/rotated-secrets.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import { readBackups } from "../files/stored-backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { isIdentityNew, loadUserIdentity } from "../../secrets/secret-store.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { assertCurrentIdentity, listFormerRecipients, listRecorded } from "./protection.ts";
import { deriveRecipient, findKeysFor } from "../../../clients/secrets/age.ts";
import { formatRecipients } from "../../../clients/secrets/recipients.ts";
import { RECIPIENTS } from "../../../formats/secrets/names.ts";
import type { SecretStore } from "../../../clients/secrets/store.ts";
import { isCi } from "../../../support/ci.ts";

/*
 * With Infisical, a computer needs no age identity, and generates one for its local copy. Nobody has saved that key.
 */

/** The user has provided the identity, or it opens the cluster's secrets. */
function isIdentityProven({ castle, env }: CastleContext): boolean {
  return castle.secrets?.kind !== "infisical" || env["CASTLE_AGE_IDENTITY"] !== undefined;
}

export function isIdentityLasting(context: CastleContext): boolean {
  return isIdentityProven(context) || !(isCi(context.env) || isIdentityNew(context));
}

/**
 * Who can open a new backup, separated by spaces. Only reads.
 * @throws CastleError secrets/identity if it might be nobody
 */
export async function resolveRecipients(
  context: CastleContext,
  store: SecretStore,
  storage: BackupStorage,
): Promise<string> {
  const recorded = await listRecorded(store);
  const identity = await loadUserIdentity(context, store.description);
  const own = await deriveRecipient(identity);
  assertCurrentIdentity(own, await listFormerRecipients(store));
  if ((await findKeysFor(identity, recorded)).length > 0) return recorded.join(" ");
  if (recorded.length === 0) await assertOwnsBackups(context, storage);
  if (recorded.length === 0 || isIdentityLasting(context)) return [...recorded, own].join(" ");
  context.report({
    type: "warning",
    message: `Backups are encrypted for ${recorded.join(", ")}, so this computer cannot restore them`,
    hint: "to do that here, set CASTLE_AGE_IDENTITY to that identity",
  });
  return recorded.join(" ");
}

/** Otherwise retention would replace the backups that the owner can open. */
async function assertOwnsBackups(context: CastleContext, storage: BackupStorage): Promise<void> {
  if (isIdentityProven(context)) return;
  const { castle } = context;
  const backups = await readBackups(storage, castle.name, 0);
  if (backups.length === 0 && isIdentityLasting(context)) return;
  const identity = await loadUserIdentity(context);
  for (const { name } of isIdentityNew(context) ? [] : backups)
    if ((await tryOpenBackup({ storage, name }, identity)) !== undefined) return;
  throw new CastleError("secrets/identity", {
    message: `Cluster ${castle.name} has no recorded recipient for its backups, and this computer's age identity ${backups.length === 0 ? "may not outlast this job" : "opens none of them"}`,
    hint: "run castle backup once on the computer whose identity you keep safe, or set CASTLE_AGE_IDENTITY to that identity",
  });
}

/**
 * Records this computer's identity as a recipient if the user has provided it, or if it is the first.
 * @param isOwner this computer has created the cluster, or may take its backups
 */
export async function recordRecipient(
  context: CastleContext,
  store: SecretStore,
  isOwner: boolean,
): Promise<void> {
  const recorded = await listRecorded(store);
  const identity = await loadUserIdentity(context);
  const own = await deriveRecipient(identity);
  const isAdded =
    (isIdentityProven(context) || (isOwner && recorded.length === 0)) &&
    (await findKeysFor(identity, recorded)).length === 0 &&
    !(await listFormerRecipients(store)).includes(own);
  const recipients = isAdded ? [...recorded, own] : recorded;
  // A store that is offline may have recipients that its local copy lacks. One that rejects an entry was read.
  const isOnline = async () =>
    store.sync().then(
      () => true,
      (error: unknown) => isFailure(error) && "unwritten" in error.details,
    );
  const value = formatRecipients(recipients);
  if (
    recipients.length > 0 &&
    (await store.get(RECIPIENTS))?.reveal() !== value.reveal() &&
    (await isOnline())
  )
    await store.put({ [RECIPIENTS]: value });
}
