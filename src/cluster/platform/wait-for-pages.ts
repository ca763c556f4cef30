import { request } from "node:https";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreUnreachableApi } from "../../support/errors/failure.ts";
import type { StepResult } from "../../support/journal/step.ts";
import type { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { isReady } from "../../clients/kubernetes/model/meta.ts";
import { Pods } from "../../clients/kubernetes/model/pod.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { ingressAddress } from "../../manifests/platform/pool.ts";
import { siteTrust } from "../../manifests/platform/site-trust.ts";
import type { Castle, Site } from "../../spec/castle.ts";
import { poll } from "../../support/poll.ts";
import { abortAfter } from "../../support/abort-after.ts";
import type { Endpoint } from "../../clients/talos/client.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import type { Infrastructure } from "../infrastructure/infrastructure.ts";
import { METALLB_NAMESPACE } from "../../manifests/platform/metallb-workloads.ts";
import { siteNamespace } from "../../manifests/platform/site-names.ts";
import { TRAEFIK_NAMESPACE } from "../../manifests/platform/traefik.ts";
import { allReady } from "./flux/flux-state.ts";
import type { AcmeAuthority } from "./certificates/saved-certificates.ts";
import type { FluxWatcher } from "./flux/flux-wait.ts";
import { componentNames } from "../../manifests/platform/components.ts";

/** Milliseconds between requests, and between checks of the pods. */
const POLL_INTERVAL_MS = 200;
const PODS_INTERVAL_MS = 2_000;
/** Milliseconds for Traefik to serve an existing certificate, and for one response. */
const PAGE_TIMEOUT_MS = 45_000;
const REQUEST_TIMEOUT_MS = 3_000;
const HTTPS = 443;

/** The components between a visitor and a page. A restored certificate is valid long before they run. */
const INGRESS_COMPONENTS = ["metallb", "traefik", "sites"] as const;

type PageContext = Pick<CastleRun, "castle" | "timeout" | "signal"> & {
  readonly infrastructure: Pick<Infrastructure, "reach">;
};

type PathWatcher = Pick<FluxWatcher, "latest"> & { readonly api: Pick<KubernetesApi, "call"> };

interface PageTiming {
  /** Resolves once every node is running. Until then, the status in Flux and Kubernetes may predate a power cut. */
  readonly nodes: Promise<unknown>;
  /** Milliseconds for each page once the components in front of it and their pods are healthy. */
  readonly pageTimeout?: number;
}

/**
 * Requests every site's page by HTTPS at the ingress address, like a visitor on the cluster's network, and accepts only
 * a certificate that the authority issued for that host.
 * @throws CastleError platform/page-failed, platform/stalled
 */
export async function waitForPages(
  { castle, infrastructure, timeout, signal }: PageContext,
  watcher: PathWatcher,
  { acme }: AcmeAuthority,
  { nodes, pageTimeout = PAGE_TIMEOUT_MS }: PageTiming,
): Promise<StepResult> {
  const address = ingressAddress(castle);
  if (address === undefined)
    return { detail: "not checked: the ingress has no dedicated address", incomplete: true };
  const endpoint = await infrastructure.reach(address, HTTPS);
  // If the authority is unknown here, only cert-manager verifies the issuer.
  const { ca, verified } = siteTrust(castle, acme?.roots);
  const trust = { ca, rejectUnauthorized: verified };
  const sites = castle.sites ?? [];
  const path = new PathToPages(watcher, castle, nodes, signal);
  const wait = { path, endpoint, trust, address, pageTimeout, timeout, signal };
  await Promise.all(sites.map((site) => waitForPage(site, wait)));
  return { detail: sites.map(({ host }) => siteUrl(host)).join(", ") };
}

export function siteUrl(host: string): string {
  return `https://${host}/`;
}

interface PageWait {
  readonly path: PathToPages;
  readonly endpoint: Endpoint;
  readonly trust: { readonly ca: string | undefined; readonly rejectUnauthorized: boolean };
  readonly address: string;
  readonly pageTimeout: number;
  readonly timeout: number;
  readonly signal: AbortSignal;
}

async function waitForPage({ host }: Site, wait: PageWait): Promise<void> {
  const { path, address, pageTimeout, timeout, signal } = wait;
  let last = "";
  const onTimeout = () =>
    new CastleError("platform/page-failed", {
      message: `${siteUrl(host)} at ${address} did not serve a page within ${pageTimeout / 1000} s: ${last}`,
      hint: "castle kubectl -- -n traefik logs deployment/traefik",
      details: { host, address },
    });
  const check = async () => {
    const answer = await requestPage(host, wait);
    if (answer === 200) return true;
    last = typeof answer === "number" ? `HTTP ${answer}` : answer.message;
    if ((await path.readyFor()) >= pageTimeout) throw onTimeout();
    return undefined;
  };
  // The wait for the components has the same timeout, and names the unhealthy one.
  await poll(check, { interval: POLL_INTERVAL_MS, timeout: timeout + pageTimeout, signal, onTimeout });
}

/** The components that a request passes through to reach a page. */
class PathToPages {
  readonly #watcher: PathWatcher;
  readonly #components: readonly string[];
  readonly #namespaces: ReadonlySet<string>;
  readonly #signal: AbortSignal;
  #areNodesReady = false;
  #readySince: number | undefined;
  #examinedAt = -Infinity;

  constructor(watcher: PathWatcher, castle: Castle, nodes: PageTiming["nodes"], signal: AbortSignal) {
    this.#watcher = watcher;
    this.#components = INGRESS_COMPONENTS.filter((name) => componentNames(castle).includes(name));
    const ofSites = (castle.sites ?? []).map(({ name }) => siteNamespace(name));
    this.#namespaces = new Set([METALLB_NAMESPACE, TRAEFIK_NAMESPACE, ...ofSites]);
    this.#signal = signal;
    // If a node does not become Ready, its own wait reports that and aborts this one through the signal.
    nodes.then(
      () => (this.#areNodesReady = true),
      () => undefined,
    );
  }

  /** Milliseconds for which all components have been continuously ready. */
  async readyFor(): Promise<number> {
    const now = performance.now();
    if (now - this.#examinedAt >= PODS_INTERVAL_MS) {
      this.#examinedAt = now;
      const isServing = this.#areNodesReady && (await this.#isReady().catch(ignoreUnreachableApi));
      this.#readySince = isServing ? (this.#readySince ?? now) : undefined;
    }
    return this.#readySince === undefined ? -1 : performance.now() - this.#readySince;
  }

  async #isReady(): Promise<boolean> {
    if (!allReady(await this.#watcher.latest(), this.#components)) return false;
    const query = { labelSelector: "app.kubernetes.io/part-of=castle", signal: this.#signal };
    const pods = await list(this.#watcher.api, Pods, query);
    return pods.filter(({ metadata }) => this.#namespaces.has(metadata.namespace)).every(isReady);
  }
}

/** The page's HTTP status, or the error. */
function requestPage(
  host: string,
  { endpoint: { host: at, port }, trust, signal }: Pick<PageWait, "endpoint" | "trust" | "signal">,
): Promise<number | Error> {
  return new Promise((resolve) => {
    const pageRequest = request({
      host: at,
      port,
      path: "/",
      servername: host,
      headers: { host },
      agent: false,
      rejectUnauthorized: trust.rejectUnauthorized,
      ...(trust.ca === undefined ? {} : { ca: trust.ca }),
      signal: abortAfter(signal, REQUEST_TIMEOUT_MS),
    });
    pageRequest.on("response", (response) => {
      response.resume();
      resolve(response.statusCode ?? 0);
    });
    pageRequest.on("error", resolve);
    pageRequest.end();
  });
}
