import { CastleError } from "../../../support/errors/castle-error.ts";
import { type Observation, waitForFlux } from "../../../clients/flux/wait.ts";
import { Certificates } from "../../../clients/kubernetes/model/cert-manager.ts";
import { mergePatch, objectPath } from "../../../clients/kubernetes/model/kind.ts";
import { type Api, find } from "../../../clients/kubernetes/model/read.ts";
import { CERT_MANAGER, siteIssuer } from "../../../manifests/platform/issuers.ts";
import { ingressAddress } from "../../../manifests/platform/pool.ts";
import { SITE, siteNamespace } from "../../../manifests/platform/site-names.ts";
import { hasPublicAuthority, isProvedByDns } from "../../../spec/authority.ts";
import type { Castle } from "../../../spec/castle.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import type { FluxWatcher } from "../flux/flux-wait.ts";
import { type CertificateState, readCertificateStates } from "./certificate-state.ts";
import { wakeIdleOrders } from "./idle-orders.ts";
import { createIssuerCheck } from "./issuer-watcher.ts";

const POLL_INTERVAL_MS = 300;
/** Milliseconds for which a host may fail to resolve. */
const UNRESOLVED_TIMEOUT_MS = 15_000;

/**
 * Waits until every site's certificate is valid.
 * @param save saves the valid certificates; called for each new one, so that it is not lost with the cluster
 * @throws CastleError platform/certificate-failed with the CA's error message, platform/host-unreachable,
 *   platform/stalled
 */
export function waitForCertificates(
  run: Pick<CastleRun, "castle" | "report" | "now" | "signal" | "timeout">,
  watcher: Pick<FluxWatcher, "latest"> & { readonly api: Api },
  save: () => Promise<unknown>,
): Promise<{ detail: string }> {
  const { castle, report, now, signal, timeout } = run;
  const hosts = (castle.sites ?? []).map(({ host }) => host);
  let savedCount = 0;
  const orders = new FailedOrders(({ site }) =>
    orderAgain(watcher.api, { namespace: siteNamespace(site), name: SITE }, signal),
  );
  const woken = new Set<string>();
  const issuer = siteIssuer(castle, undefined);
  const assertNotRefused = createIssuerCheck(watcher.api, signal);
  const observe = async (): Promise<Observation<{ detail: string }>> => {
    // Reading Flux's state ends the wait if something is stuck, such as an ingress without an address.
    const { components } = await watcher.latest();
    const sites = components.get("sites");
    // Until then the Certificates are from the previous spec, perhaps for another host or from another issuer.
    if (sites?.revision !== undefined && !sites.current)
      return { message: "Flux has not applied the sites yet" };
    const [states] = await Promise.all([
      readCertificateStates(watcher.api, castle, { now: now(), signal }),
      wakeIdleOrders(watcher.api, woken, signal),
    ]);
    const valid = states.filter(({ state }) => state === "valid").length;
    if (valid > savedCount) await save();
    savedCount = valid;
    // Until Flux has applied it, the issuer may be that of an earlier spec.
    if (issuer !== undefined && valid < states.length && components.get(CERT_MANAGER)?.current === true) {
      await assertNotRefused(issuer.name);
    }
    const refused = await orders.findRefusal(states.filter(({ state }) => state === "failed"));
    const waiting = states.filter(({ state }) => state !== "valid");
    const [done, total] = [hosts.length - waiting.length, hosts.length];
    report({ type: "progress", id: "certificates", message: `${done} of ${total}`, done, total });
    if (waiting.length === 0) return { result: { detail: hosts.join(", ") } };
    if (refused !== undefined) throw certificateError(castle, refused);
    const message = waiting
      .map((one) => `${one.host} is ${one.state}: ${one.error ?? one.message}`)
      .join("; ");
    const unknown = waiting.find((one) => /no such host/.test(one.message ?? ""));
    if (unknown === undefined) return { message, hasRecovered: true };
    return { message, failure: { error: lookupError(castle, unknown), gracePeriod: UNRESOLVED_TIMEOUT_MS } };
  };
  return waitForFlux(observe, {
    interval: POLL_INTERVAL_MS,
    maxInterval: 5 * POLL_INTERVAL_MS,
    timeout,
    signal,
    onTimeout: (last = "cert-manager has not started yet") =>
      new CastleError("platform/certificate-failed", {
        message: `Not all site certificates were issued within ${timeout / 1000} s: ${last}`,
        hint: hosts.some((host) => isProvedByDns(castle, host))
          ? "castle certs; if a DNS record does not propagate, check ingress.tls.recursiveNameservers"
          : "castle certs",
      }),
  });
}

/** Makes cert-manager retry the order immediately, ignoring its backoff. */
export async function orderAgain(
  api: Api,
  { namespace, name }: { readonly namespace: string; readonly name: string },
  signal: AbortSignal,
): Promise<void> {
  const found = await find(api, Certificates, { namespace, name, signal });
  const others = (found?.status.conditions ?? []).filter(({ type }) => type !== "Issuing");
  const issuing = {
    type: "Issuing",
    status: "True",
    reason: "ManuallyTriggered",
    message: "retrying the order",
    lastTransitionTime: new Date().toISOString().replace(/\.\d+/, ""),
  };
  const path = `${objectPath(Certificates, { namespace, name })}/status?fieldManager=castle`;
  await api.call(mergePatch(path, { status: { conditions: [...others, issuing] } }, signal));
}

/** The errors that CAs return for a name that does not resolve. */
const UNRESOLVED = /NXDOMAIN|no such host|no valid A/i;

function certificateError(castle: Castle, state: CertificateState): CastleError {
  const { host, error = "", nextTry } = state;
  if (UNRESOLVED.test(error) && !isProvedByDns(castle, host)) return unresolvedError(castle, host, error);
  const again = nextTry === undefined ? "" : `; cert-manager retries at ${nextTry}`;
  const limited = isLimited(state)
    ? "until then, set ingress.tls.acme to letsencrypt-staging or another ACME directory; "
    : "";
  return new CastleError("platform/certificate-failed", {
    message: `No certificate was issued for ${host}: ${error}${again}`,
    hint: `${limited}castle certs; castle kubectl -- -n ${CERT_MANAGER} logs deployment/${CERT_MANAGER}`,
    details: { host, nextTry },
  });
}

/** The name that cert-manager cannot resolve may be the authority's or the DNS provider's, not the site's. */
function lookupError(castle: Castle, { host, message = "" }: CertificateState): CastleError {
  const name = /lookup ([^\s:]+)/.exec(message)?.[1] ?? host;
  if (name === host) return unresolvedError(castle, host, message);
  return new CastleError("platform/certificate-failed", {
    message: `No certificate was issued for ${host}, because the cluster cannot resolve ${name}: ${message}`,
    hint: "check ingress.tls and network.dns in castle.yaml; then run castle up again",
    details: { host },
  });
}

function unresolvedError(castle: Castle, host: string, reason: string): CastleError {
  const address = ingressAddress(castle);
  const ingress = address ?? "the address of the ingress";
  // A public authority ignores private addresses, and would report the same error again.
  const fix = hasPublicAuthority(castle)
    ? `give ${host} a public A record with your router's public address and forward port 80 to ${ingress}, or use DNS validation with ingress.tls.dns`
    : `give ${host} an A record with ${ingress}`;
  return new CastleError("platform/host-unreachable", {
    message: `${host} does not resolve, so the CA cannot verify that it belongs to this cluster: ${reason}`,
    hint: `${fix}; then run castle up again`,
    details: { host, address },
  });
}

/**
 * Finds hosts that will not get a certificate. The first failure may be temporary, or left from an earlier run and
 * already fixed. cert-manager would wait at least 15 minutes, so castle triggers one retry.
 */
export class FailedOrders<T extends Pick<CertificateState, "host" | "error" | "nextTry"> = CertificateState> {
  readonly #orderAgain: (failed: T) => Promise<unknown>;
  /** The failure after which an order was repeated, by host. */
  readonly #repeated = new Map<string, string | undefined>();

  constructor(orderAgain: (failed: T) => Promise<unknown>) {
    this.#orderAgain = orderAgain;
  }

  /** @returns the first failure that is final */
  async findRefusal(failed: readonly T[]): Promise<T | undefined> {
    for (const one of failed) {
      // Further orders would extend the rate limit.
      if (isLimited(one)) return one;
      if (!this.#repeated.has(one.host)) {
        this.#repeated.set(one.host, one.nextTry);
        await this.#orderAgain(one);
      } else if (this.#repeated.get(one.host) !== one.nextTry) return one;
    }
    return undefined;
  }
}

/** Whether the authority limits the rate of orders, RFC 8555, 6.6. */
export function isLimited({ error = "" }: Pick<CertificateState, "error">): boolean {
  return error.includes(":rateLimited");
}
