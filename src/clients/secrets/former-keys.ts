import { Secret } from "../../support/secret.ts";
import type { SecretName } from "../../formats/secrets/names.ts";
import type { SecretStore } from "./store.ts";

/** The keys that `castle rotate` has replaced, one on each line. They only open earlier data. */
type FormerKeys = Extract<SecretName, "former-age-identities" | "former-sops-keys" | "former-volumes-keys">;

export function splitKeys(keys: Secret | undefined): readonly Secret[] {
  return (keys?.reveal().match(/.+/g) ?? []).map((key) => new Secret(key));
}

/** Each key once, in the given order. */
export function joinKeys(keys: readonly Secret[]): Secret {
  return new Secret([...new Set(keys.map((key) => key.reveal()))].join("\n"));
}

export function includesKey(keys: readonly Secret[], key: Secret): boolean {
  return keys.some((one) => one.reveal() === key.reveal());
}

export async function readFormerKeys(
  store: Pick<SecretStore, "get" | "list">,
  name: FormerKeys,
): Promise<readonly Secret[]> {
  // A store that is offline fails for an entry that it never had.
  return (await store.list()).some((entry) => entry.name === name) ? splitKeys(await store.get(name)) : [];
}

export async function addFormerKeys(
  store: SecretStore,
  name: FormerKeys,
  keys: readonly Secret[],
): Promise<void> {
  if (keys.length > 0)
    await store.put({ [name]: joinKeys([...(await readFormerKeys(store, name)), ...keys]) });
}
