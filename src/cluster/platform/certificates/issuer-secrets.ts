import { CastleError } from "../../../support/errors/castle-error.ts";
import { ownSecret } from "../../../clients/kubernetes/castle-secrets.ts";
import type { KubernetesObject } from "../../../clients/kubernetes/object.ts";
import { CERT_MANAGER_NAMESPACE, certManagerNamespace } from "../../../manifests/platform/cert-manager.ts";
import {
  ISSUER_SECRET_KEY,
  issuerSecretName,
  listIssuers,
  needsPassword,
  siteIssuer,
} from "../../../manifests/platform/issuers.ts";
import type { SecretName } from "../../../formats/secrets/names.ts";
import { saveGivenSecret, type ValueRun } from "../../../clients/secrets/values.ts";
import type { Environment } from "../../../support/http.ts";
import { Secret } from "../../../support/secret.ts";
import type { PlatformEndpoints } from "../../infrastructure/infrastructure.ts";

const VARIABLES = { dns: "CASTLE_DNS_SECRET", eab: "CASTLE_EAB_KEY" } as const;

/**
 * The Secrets that issuers read, and their namespace, which Flux takes over later.
 * @param environment values set there are saved for later runs
 * @throws CastleError platform/issuer-secret-unknown, secrets/…
 */
export async function buildIssuerSecrets(
  run: ValueRun,
  environment: Environment,
  { acme }: Pick<PlatformEndpoints, "acme">,
): Promise<readonly KubernetesObject[]> {
  const { castle, store } = run;
  const main = siteIssuer(castle, undefined)?.name;
  const secrets: KubernetesObject[] = [];
  for (const { name, dns, eab } of listIssuers(castle, acme)) {
    const wanted = [
      ...(dns !== undefined && needsPassword(dns) ? (["dns"] as const) : []),
      ...(eab === undefined ? [] : (["eab"] as const)),
    ];
    for (const purpose of wanted) {
      const variable =
        VARIABLES[purpose] + (name === main ? "" : `_${name.toUpperCase().replaceAll("-", "_")}`);
      const given = environment[variable];
      const kept: SecretName = `issuer-${issuerSecretName(name, purpose)}`;
      if (given !== undefined && given !== "") await saveGivenSecret(run, kept, new Secret(given));
      const value = await store.get(kept);
      if (value === undefined) throw unknownSecretError(name, purpose, variable, store.description);
      const place = { namespace: CERT_MANAGER_NAMESPACE, name: issuerSecretName(name, purpose) };
      secrets.push(ownSecret(place, { [ISSUER_SECRET_KEY]: value.reveal() }));
    }
  }
  return secrets.length === 0 ? [] : [certManagerNamespace(), ...secrets];
}

function unknownSecretError(
  issuer: string,
  purpose: "dns" | "eab",
  variable: string,
  store: string,
): CastleError {
  const what = purpose === "dns" ? "credentials for its DNS provider" : "its account key";
  return new CastleError("platform/issuer-secret-unknown", {
    message: `The issuer ${issuer} needs ${what}, and ${store} has none`,
    hint: `${variable}=… castle up: needed only once, because the value is saved in the secret store`,
    details: { issuer, variable },
  });
}
