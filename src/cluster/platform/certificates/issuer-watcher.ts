import { CastleError } from "../../../support/errors/castle-error.ts";
import { ClusterIssuers } from "../../../clients/kubernetes/model/cert-manager.ts";
import { mergePatch, objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { findCondition } from "../../../clients/kubernetes/model/meta.ts";
import { type Api, find } from "../../../clients/kubernetes/model/read.ts";

/** Permanent failures and their fixes. After a 4xx response, cert-manager does not even retry. */
const REFUSALS: readonly (readonly [RegExp, string])[] = [
  [/x509: /, "check the host in ingress.tls.acme, and set ingress.tls.ca to the CA's root certificate"],
  [/external ?account/i, "set ingress.tls.eab to the key ID from the CA, and CASTLE_EAB_KEY to its key"],
  [/:(?:invalid|unsupported)Contact/, "correct ingress.tls.email"],
  [/:rateLimited/, "wait for the CA's rate limit to reset"],
  [
    /\b4\d\d urn:|HTTP 4\d\d response|v1 endpoint|invalid character/,
    "check acme, email and eab in ingress.tls, and the key in CASTLE_EAB_KEY",
  ],
];

/**
 * Returns a check that an issuer can register an account with its CA. The first refusal may date from before its cause
 * was fixed. Removing it makes cert-manager try again, so the next one is current.
 * @throws CastleError platform/certificate-failed, from the check
 */
export function createIssuerCheck(api: Api, signal: AbortSignal): (name: string) => Promise<void> {
  let hasRetried = false;
  return async (name) => {
    const issuer = await find(api, ClusterIssuers, { name, signal });
    if (issuer === undefined) return;
    const { generation, resourceVersion } = issuer.metadata;
    const ready = findCondition(issuer, "Ready", "False");
    if (ready === undefined || (ready.observedGeneration ?? 0) !== generation) return;
    const { message = "" } = ready;
    const [, fix] = REFUSALS.find(([words]) => words.test(message)) ?? [];
    if (fix === undefined) return;
    if (hasRetried) {
      throw new CastleError("platform/certificate-failed", {
        message: `The issuer ${name} cannot order certificates: ${message}`,
        hint: `${fix}; then run castle up again`,
        details: { issuer: name },
      });
    }
    const path = `${objectPath(ClusterIssuers, { name })}/status?fieldManager=castle`;
    const body = { metadata: { resourceVersion }, status: { conditions: [] } };
    const { status } = await api.call(mergePatch(path, body, signal));
    hasRetried = status === 200;
  };
}
