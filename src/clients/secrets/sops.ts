import { deriveRecipient } from "./age.ts";
import type { SecretStore } from "./store.ts";

/** The key that Flux uses to decrypt the user's Secrets. */
export const SOPS_KEY = "sops-age-key";

/**
 * The recipient for users' own encrypted Secrets: `sops encrypt --age RECIPIENT`. Public.
 * @returns an age recipient; undefined before the cluster has a platform
 */
export async function sopsRecipient(store: Pick<SecretStore, "get">): Promise<string | undefined> {
  const identity = await store.get(SOPS_KEY);
  return identity && deriveRecipient(identity);
}
