import {
  HTTPRoutes,
  Ingresses,
  IngressRoutes,
  type Service,
  Services,
} from "../../../../clients/kubernetes/model/network.ts";
import { formatId } from "../../../../clients/kubernetes/model/meta.ts";
import { type Api, list, listIfServed } from "../../../../clients/kubernetes/model/read.ts";
import type { VolumeRepository } from "../repository.ts";

/** The pods behind a Service. */
export interface Server {
  readonly namespace: string;
  readonly selector: Readonly<Record<string, string>>;
}

interface Address {
  readonly host: string;
  readonly port: number;
}

/** The pods of this cluster to which the location's address leads, through a Service, an Ingress, or a route. */
export async function listLocationServers(
  api: Api,
  repository: VolumeRepository,
  signal: AbortSignal,
): Promise<readonly Server[]> {
  const address = findAddress(repository);
  if (address === undefined) return [];
  const [services, routed] = await Promise.all([
    list(api, Services, { signal }),
    listRoutedServices(api, address.host, signal),
  ]);
  return services
    .filter((service) => hasAddress(service, address) || routed.includes(formatId(service)))
    .map(({ metadata, spec }) => ({ namespace: metadata.namespace, selector: spec.selector }))
    .filter(({ selector }) => Object.keys(selector).length > 0);
}

function findAddress({ storage: { location }, podEndpoint }: VolumeRepository): Address | undefined {
  if ("folder" in location) return undefined;
  if ("sftp" in location) return location.sftp.address;
  const { hostname, port } = new URL(podEndpoint ?? location.s3.endpoint);
  return { host: hostname, port: Number(port) };
}

function hasAddress(
  { metadata: { namespace, name }, spec, status }: Service,
  { host, port }: Address,
): boolean {
  const balanced = status.loadBalancer.ingress.flatMap(({ ip, hostname }) => [ip, hostname]);
  return (
    [spec.clusterIP, ...balanced, `${name}.${namespace}`].includes(host) ||
    `${host}.`.startsWith(`${name}.${namespace}.svc.`) ||
    spec.ports.some(({ nodePort }) => nodePort === port)
  );
}

/** @returns NAMESPACE/NAME */
async function listRoutedServices(api: Api, host: string, signal: AbortSignal): Promise<readonly string[]> {
  const [ingresses, routes = [], traefikRoutes = []] = await Promise.all([
    list(api, Ingresses, { signal }),
    listIfServed(api, HTTPRoutes, { signal }),
    listIfServed(api, IngressRoutes, { signal }),
  ]);
  return [
    ...ingresses.flatMap(({ metadata, spec }) =>
      spec.rules
        .flatMap((rule) => (rule.host === host ? (rule.http?.paths ?? []) : []))
        .map(({ backend }) => `${metadata.namespace}/${backend?.service?.name}`),
    ),
    ...routes.flatMap(({ metadata, spec }) =>
      (spec.hostnames.includes(host) ? spec.rules : [])
        .flatMap(({ backendRefs }) => backendRefs)
        .map(({ namespace = metadata.namespace, name }) => `${namespace}/${name}`),
    ),
    ...traefikRoutes.flatMap(({ metadata, spec }) =>
      spec.routes
        .flatMap(({ match, services }) => (match.includes(`\`${host}\``) ? services : []))
        .map(({ namespace = metadata.namespace, name }) => `${namespace}/${name}`),
    ),
  ];
}
