import type { Castle } from "../../spec/castle.ts";
import { plain, secure } from "./entry-points.ts";
import { siteIssuer } from "./issuers.ts";
import { labels } from "./labels.ts";
import type { Manifest } from "./manifest.ts";

const API_VERSION = "gateway.networking.k8s.io/v1";
const GATEWAY = "castle";
const everywhere = { namespaces: { from: "All" } };

/**
 * The Gateway for HTTPRoutes from all namespaces, at the ingress address. cert-manager orders a certificate for each
 * listener with a host. Users can run their own Gateway alongside it.
 * @param traefik name of the component, its namespace and its GatewayClass
 */
export function gatewayObjects(castle: Castle, traefik: string): readonly Manifest[] {
  const issuer = siteIssuer(castle, undefined);
  const hosts = issuer === undefined ? [] : (castle.ingress?.hosts ?? []);
  return [
    {
      apiVersion: API_VERSION,
      kind: "GatewayClass",
      metadata: { name: traefik, labels: labels(traefik, traefik) },
      spec: { controllerName: "traefik.io/gateway-controller" },
    },
    {
      apiVersion: API_VERSION,
      kind: "Gateway",
      metadata: {
        name: GATEWAY,
        namespace: traefik,
        labels: labels(traefik, GATEWAY),
        ...(issuer === undefined ? {} : { annotations: { "cert-manager.io/cluster-issuer": issuer.name } }),
      },
      spec: {
        gatewayClassName: traefik,
        listeners: [
          { name: plain.name, port: plain.port, protocol: "HTTP", allowedRoutes: everywhere },
          ...hosts.map((host) => {
            const name = host.replace("*", "any");
            return {
              name,
              hostname: host,
              port: secure.port,
              protocol: "HTTPS",
              tls: { mode: "Terminate", certificateRefs: [{ name: `${name}-tls` }] },
              allowedRoutes: everywhere,
            };
          }),
        ],
      },
    },
  ];
}
