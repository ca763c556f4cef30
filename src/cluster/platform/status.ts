import { KubernetesApi } from "../../clients/kubernetes/api.ts";
import { Services } from "../../clients/kubernetes/model/network.ts";
import { tryFind } from "../../clients/kubernetes/model/read.ts";
import { listExpectedComponents } from "../../manifests/platform/components.ts";
import { APPLY_TIMEOUT_MINUTES } from "../../manifests/platform/flux-sync.ts";
import { ingressAddress, hasExternalIngress } from "../../manifests/platform/pool.ts";
import { TRAEFIK_NAMESPACE, TRAEFIK_SERVICE } from "../../manifests/platform/traefik.ts";
import type { Castle } from "../../spec/castle.ts";
import { readCertificateStates } from "./certificates/certificate-state.ts";
import { type FluxState, readFluxState } from "./flux/flux-state.ts";
import { readApplications } from "./flux/unready-apps.ts";
import { siteUrl } from "./wait-for-pages.ts";
import type { ComponentStatus, PlatformStatus, SiteStatus } from "./documents.ts";

/** The current state of Flux, the ingress and the certificates. @throws CastleError kubernetes/… */
export async function readPlatformStatus(
  castle: Castle,
  api: KubernetesApi,
  { now, signal }: { readonly now: Date; readonly signal: AbortSignal },
): Promise<PlatformStatus> {
  const [flux, address, certificates, applications] = await Promise.all([
    readFluxState(api, signal),
    readIngressAddress(api, signal),
    readCertificateStates(api, castle, { now, signal }),
    readApplications({ castle, signal }, api),
  ]);
  const names = listExpectedComponents(castle, flux.sources);
  const all = names.flatMap((name) => flux.sources.get(name) ?? []);
  const latest = all.toSorted((one, other) => (other.fetchedAt ?? "").localeCompare(one.fetchedAt ?? ""))[0];
  const refused = all.find(({ verdict }) => verdict.kind === "false");
  const wanted = castle.ingress === undefined ? undefined : ingressAddress(castle);
  const takesAny = wanted === undefined && hasExternalIngress(castle);
  const states = names.map((name) => assessComponent(flux, name, now));
  const sites = (castle.sites ?? []).map(
    ({ name, host }): SiteStatus => ({
      name,
      host,
      url: siteUrl(host),
      certificate: certificates.find((one) => one.host === host)?.state ?? "none",
    }),
  );
  return {
    healthy:
      // A source is not Ready while it stores a new revision.
      latest?.revision !== undefined &&
      refused === undefined &&
      states.every(({ ready, applying }) => ready || applying) &&
      (takesAny ? address !== undefined : address === wanted) &&
      sites.every(({ certificate }) => certificate === "valid" || certificate === "none"),
    revision: latest?.revision,
    source: (refused ?? latest)?.verdict.words ?? "not found",
    components: states,
    ingress: { wanted, address },
    sites,
    applications,
  };
}

function assessComponent({ sources, components }: FluxState, name: string, now: Date): ComponentStatus {
  const component = components.get(name);
  if (component === undefined) return { name, ready: false, applying: false, message: "not found" };
  const { revision, health, current, isUpdating, source } = component;
  const sinceFetch = now.getTime() - Date.parse(sources.get(source)?.fetchedAt ?? "");
  return {
    name,
    // During its check every minute, Flux does not report the component's health.
    ready: health.kind !== "false" && current,
    // A controller that does not run reports no failure either.
    applying: isUpdating && sinceFetch < APPLY_TIMEOUT_MINUTES * 60_000,
    revision,
    message: health.words,
  };
}

export async function readIngressAddress(
  api: KubernetesApi,
  signal: AbortSignal,
): Promise<string | undefined> {
  const service = await tryFind(api, Services, {
    namespace: TRAEFIK_NAMESPACE,
    name: TRAEFIK_SERVICE,
    signal,
  });
  return service?.status.loadBalancer.ingress[0]?.ip;
}
