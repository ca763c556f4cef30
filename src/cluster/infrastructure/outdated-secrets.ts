import { readFile } from "node:fs/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import { Secret } from "../../support/secret.ts";
import { isSuccessor, readAuthority, UPDATE_HINT } from "../../clients/talos/authorities.ts";
import { readBundles, readGeneration, readLastRotation } from "./generation.ts";
import type { MachineSources } from "./providers.ts";
import { AUTHORITIES, type CredentialName, parseClientCertificate } from "./saved-credentials.ts";

/* The signs of a secret store that has missed a rotation. */

type Store = Pick<SecretStore, "get" | "description">;
export type Sources = MachineSources & { readonly store: Store };

/** @throws CastleError talos/secrets-outdated, secrets/outdated, infra/… */
export async function assertGenerationCurrent(run: Sources): Promise<void> {
  const [last, own] = await Promise.all([readLastRotation(run), readGeneration(run.store)]);
  if (last === undefined || last.generation <= own) return;
  throw new CastleError(last.authority > own ? "talos/secrets-outdated" : "secrets/outdated", {
    message: `${run.store.description} is outdated: it has missed castle ${last.command} of ${last.at}`,
    hint: UPDATE_HINT,
  });
}

export function listAuthorities(kind: CredentialName, credential: Secret | undefined): readonly string[] {
  try {
    const authority = credential && parseClientCertificate(kind, credential).authority;
    return authority?.match(/-----BEGIN.*?-----END CERTIFICATE-----/gs) ?? [];
  } catch {
    // The code that uses the credential reports what is wrong with it.
    return [];
  }
}

export function isNewer(certificate: string, known: readonly string[]): boolean {
  return known.length > 0 && known.every((one) => isSuccessor(certificate.trim(), one.trim()));
}

/**
 * Checks a credential in the cluster's home before it is overwritten: it may be the last one that works.
 * @throws CastleError talos/secrets-outdated
 */
export async function assertFileNotNewer(
  store: SecretStore,
  kind: CredentialName,
  path: string,
): Promise<void> {
  const text = await readFile(path, "utf8").catch(() => undefined);
  if (text === undefined) return;
  const stored = listAuthorities(kind, await store.get(kind));
  const newer = listAuthorities(kind, new Secret(text)).filter((one) => isNewer(one, stored));
  if (newer.length === 0) return;
  const former = (await readBundles(store)).map(
    (bundle) => readAuthority(bundle, AUTHORITIES[kind]).certificate,
  );
  if (!newer.some((one) => isNewer(one, former))) return;
  throw new CastleError("talos/secrets-outdated", {
    message: `${store.description} is outdated: ${path} has a newer CA, and was not overwritten`,
    hint: UPDATE_HINT,
  });
}
