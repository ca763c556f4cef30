import type { Metadata } from "../../../clients/kubernetes/model/meta.ts";
import type { Castle } from "../../../spec/castle.ts";
import type { ClusterObjects } from "./cluster-objects.ts";

/** A host that an Ingress, an HTTPRoute or an IngressRoute serves. */
export interface Route {
  readonly kind: string;
  readonly metadata: Metadata;
  readonly host: string;
  readonly url: string;
}

export function listRoutes(objects: ClusterObjects, { ingress }: Castle): readonly Route[] {
  const routes: Route[] = [];
  const add = (route: Omit<Route, "url">, hasTls: boolean, path = "/") => {
    // With ingress.tls, Traefik redirects every request to HTTPS.
    const scheme = hasTls || ingress?.tls !== undefined ? "https" : "http";
    const prefix = /^\/[-\w/~]*/.exec(path)?.[0] ?? "/";
    const url = `${scheme}://${route.host}${prefix}`;
    if (/^[-\w.*]+$/.test(route.host) && URL.canParse(url)) routes.push({ ...route, url });
  };
  for (const { metadata, spec } of objects.ingresses) {
    if (metadata.labels["acme.cert-manager.io/http01-solver"] !== undefined) continue;
    for (const { host, http } of spec.rules) {
      const [first] = http?.paths.map(({ path = "/" }) => path).sort() ?? [];
      add({ kind: "Ingress", metadata, host }, spec.tls.length > 0, first);
    }
  }
  for (const { metadata, spec } of objects.httpRoutes) {
    for (const host of spec.hostnames) add({ kind: "HTTPRoute", metadata, host }, false);
  }
  for (const { metadata, spec } of objects.ingressRoutes) {
    for (const { match } of spec.routes) {
      const path = /(?<!!)\bPathPrefix\([`"](.*?)[`"]/.exec(match)?.[1];
      for (const [, host = ""] of match.matchAll(/(?<!!)\bHost\([`"](.*?)[`"]/g)) {
        add({ kind: "IngressRoute", metadata, host }, Boolean(spec.tls), path);
      }
    }
  }
  return routes;
}

/** ADDRESS:PORT for each port of the Services that have a load balancer. */
export function listLoadBalancers(services: ClusterObjects["services"]): readonly string[] {
  return services.flatMap(({ spec, status }) =>
    status.loadBalancer.ingress.flatMap(({ hostname = "", ip = hostname }) =>
      spec.ports.map(({ port }) => `${ip.includes(":") ? `[${ip}]` : ip}:${port}`),
    ),
  );
}
