import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure, isFailure } from "../../support/errors/failure.ts";
import type { CertificateProgress } from "../../clients/kubernetes/certificate-progress.ts";
import { readProgress } from "../../cluster/platform/certificates/certificate-state.ts";
import { FailedOrders, orderAgain } from "../../cluster/platform/certificates/wait-for-certificates.ts";
import { ingressAddress } from "../../manifests/platform/pool.ts";
import { siteTrust } from "../../manifests/platform/site-trust.ts";
import { createWebEndpoint } from "../publish/delivery/site-endpoint.ts";
import type { Route } from "../../cluster/platform/apps/addresses.ts";
import { type AppRun, waitInStep } from "./app-run.ts";
import { coversHost, selectIssuer } from "./host.ts";
import type { Backend } from "./manifests.ts";

/** The time for Traefik to serve a ready application that waits for no certificate. */
const ROUTE_TIMEOUT_MS = 30_000;
/** Each Traefik replica picks up a route independently, so one response is not enough. */
const REQUESTS = 4;
const MAX_PAGE_BYTES = 32 * 1024 * 1024;

type Run = Pick<AppRun, "castle" | "name" | "folder" | "report" | "timeout" | "signal"> & {
  readonly api: Pick<AppRun["api"], "call" | "fetch">;
  readonly infrastructure: Pick<AppRun["infrastructure"], "reach" | "roots">;
};

/**
 * Requests the URL at the ingress until the application itself responds, with a valid certificate.
 * @returns the HTTP status
 * @throws CastleError app/failed, app/timed-out
 */
export async function waitForAnswer(
  run: Run,
  { url, metadata }: Pick<Route, "url" | "metadata">,
  backend: Backend | undefined,
): Promise<number> {
  const { api, castle, infrastructure, name, folder, signal } = run;
  const { hostname: host, pathname, protocol } = new URL(url);
  const secure = protocol === "https:";
  const at = await infrastructure.reach(ingressAddress(castle) ?? host, secure ? 443 : 80);
  const trust = siteTrust(castle, infrastructure.roots);
  const { request } = createWebEndpoint({
    host,
    secure,
    at,
    ...trust,
    keepAlive: false,
    maxBytes: MAX_PAGE_BYTES,
  });
  // Traefik's 404 page is Go's default, which many applications send as well.
  const sendsSame404 = async () => {
    if (backend === undefined) return false;
    const path = `/api/v1/namespaces/${name}/services/${backend.secure ? "https:" : ""}${backend.service}:${backend.port}/proxy${pathname}`;
    return api.fetch({ path, accept: "*/*", signal }).then(isGo404, ignoreFailure);
  };
  const visit = async (): Promise<number | string> => {
    let status = 0;
    for (let count = 0; count < REQUESTS; count += 1) {
      const response = await request(pathname, signal);
      status = response.status;
      if (status >= 500) return `${url} responds with HTTP ${status}`;
      if (isGo404(response) && !(await sendsSame404())) return `Traefik has no route for ${url}`;
    }
    return status;
  };
  const ordersCertificate = Object.keys(metadata.annotations).some((key) =>
    /^cert-manager.io\/.*issuer$/.test(key),
  );
  const orders = new FailedOrders((failed: CertificateProgress & { host: string }) =>
    orderAgain(api, failed, signal),
  );
  const { status } = await waitInStep(run, { id: "app-answer", title: `Response from ${url}` }, async () => {
    const certificates = [...(await readProgress(api, signal)).values()].filter(({ hosts }) =>
      coversHost(hosts, host),
    );
    const certificate = certificates.find(({ state }) => state === "valid") ?? certificates[0];
    if (certificate?.state === "failed") {
      if (await orders.findRefusal([{ ...certificate, host }]))
        throw certificateError(name, host, certificate.error);
      return { message: "certificate: ordering again" };
    }
    if (certificate === undefined ? ordersCertificate : certificate.state === "pending") {
      const { message = "cert-manager has not created it yet" } = certificate ?? {};
      if (!message.includes("no such host"))
        return { message: `certificate: ${message}`, hasRecovered: true };
      const failure = { error: certificateError(name, host, message), gracePeriod: ROUTE_TIMEOUT_MS };
      return { message: `certificate: ${message}`, failure };
    }
    const issuer = certificate === undefined ? selectIssuer(castle, host) : undefined;
    const answer =
      issuer !== undefined && !trust.verified
        ? `${host} has no certificate`
        : await visit().catch((error: unknown) => {
            if (isFailure(error)) return error.message;
            throw error;
          });
    if (typeof answer === "number") return { result: { status: answer, detail: `HTTP ${answer}` } };
    const error = new CastleError("app/failed", {
      message: `${name} is running, but ${answer}`,
      hint:
        issuer === undefined
          ? `check in ${folder} that the Ingress has the class traefik and the right port`
          : `give its Ingress a tls section and the annotation cert-manager.io/cluster-issuer: ${issuer}, or disable the chart's Ingress in the values`,
    });
    return { message: answer, failure: { error, gracePeriod: ROUTE_TIMEOUT_MS } };
  });
  return status;
}

function certificateError(name: string, host: string, reason = ""): CastleError {
  return new CastleError("app/failed", {
    message: `${name} is running, but no certificate was issued for ${host}: ${reason}`,
    hint: "check the host's DNS record, then run the command again; castle certs shows the state",
  });
}

function isGo404({ status, bytes }: { readonly status: number; readonly bytes: Uint8Array }): boolean {
  return status === 404 && Buffer.from("404 page not found\n").equals(bytes);
}
