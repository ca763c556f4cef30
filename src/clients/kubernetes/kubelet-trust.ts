import type { IncomingHttpHeaders } from "node:http";
import type { Secret } from "../../support/secret.ts";
import { probeUnverified } from "./api-probe.ts";
import { readCredentials } from "./credentials.ts";

/** Milliseconds that a node's clock may be off: beyond that it rejects good certificates. */
const MAX_CLOCK_SKEW_MS = 60_000;

export interface KubeletQuery {
  readonly host: string;
  readonly port: number;
  readonly kubeconfig: Secret;
  readonly signal: AbortSignal;
}

/**
 * Whether a kubelet trusts this cluster's CA, judging by its response to a client certificate that the API server would
 * accept. No token is sent and no response content is trusted, so the kubelet's certificate is not verified.
 * @returns undefined: no response, or one that does not decide it
 * @throws CastleError kubernetes/kubeconfig
 */
export function kubeletTrusts({
  kubeconfig,
  host,
  port,
  signal,
}: KubeletQuery): Promise<boolean | undefined> {
  const { cert, key } = readCredentials(kubeconfig).tls;
  if (cert === undefined || key === undefined) return Promise.resolve(undefined);
  return probeUnverified({ host, port, path: "/healthz", cert, key, signal }).then(
    (response) => response && interpretResponse(response.statusCode ?? 0, response.headers, new Date()),
  );
}

/** A kubelet answers 401 to a certificate that its authority has not signed; 200 and 403 come after that check. */
export function interpretResponse(
  status: number,
  { date }: Pick<IncomingHttpHeaders, "date">,
  now: Date,
): boolean | undefined {
  if (status === 200 || status === 403) return true;
  const off = Math.abs(Date.parse(date ?? "") - now.getTime());
  return status === 401 && off < MAX_CLOCK_SKEW_MS ? false : undefined;
}
