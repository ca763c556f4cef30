import { CastleError } from "../../support/errors/castle-error.ts";
import type { Castle } from "../../spec/castle.ts";
import type { Secret } from "../../support/secret.ts";
import type { SecretName } from "../../formats/secrets/names.ts";
import type { SecretStore } from "./store.ts";

export const MISSING_SECRETS_HINT =
  "castle up creates the cluster; if it exists already, run castle secrets recover";

/**
 * Reads a secret that every created cluster has. Its absence does not show that there is no cluster, because Git may
 * have removed the store's file.
 * @throws CastleError lifecycle/not-raised
 */
export async function requireSecret(
  { castle, store }: { readonly castle: Pick<Castle, "name">; readonly store: SecretStore },
  name: SecretName,
): Promise<Secret> {
  const secret = await store.get(name);
  if (secret !== undefined) return secret;
  throw new CastleError("lifecycle/not-raised", {
    message: `Cluster ${castle.name} has no ${name} in ${store.description}`,
    hint: MISSING_SECRETS_HINT,
  });
}
