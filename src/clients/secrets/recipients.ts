import { Secret } from "../../support/secret.ts";
import { deriveRecipient, findKeysFor } from "./age.ts";
import { includesKey, joinKeys, splitKeys } from "./former-keys.ts";
import { getSecret } from "./version.ts";
import type { Version } from "../../formats/secrets/store-file.ts";
import { RECIPIENTS } from "../../formats/secrets/names.ts";

export function formatRecipients(recipients: readonly string[]): Secret {
  return new Secret([...new Set(recipients)].join("\n"));
}

/** The recorded recipients and the given ones, without those that a rotation has replaced. */
export async function listReaders(version: Version, own: readonly string[] = []): Promise<readonly string[]> {
  const former = await Promise.all(
    splitKeys(getSecret(version, "former-age-identities")).map(deriveRecipient),
  );
  const recorded = version.entries[RECIPIENTS]?.value.split("\n") ?? [];
  return [...new Set([...own, ...recorded])].filter((one) => !former.includes(one));
}

/** If a rotation has replaced the first key, puts its successor first. */
export async function preferCurrentKey(identity: Secret, version: Version): Promise<Secret> {
  const [first, ...others] = splitKeys(identity);
  const former = splitKeys(getSecret(version, "former-age-identities"));
  if (first === undefined || !includesKey(former, first)) return identity;
  const recorded = await findKeysFor(identity, await listReaders(version));
  return joinKeys([...recorded, ...others.filter((key) => !includesKey(former, key)), first, ...others]);
}
