import { HelmReleases, Kustomizations } from "../flux/model.ts";
import { Certificates } from "../kubernetes/model/cert-manager.ts";
import type { ResourceKind } from "../kubernetes/model/kind.ts";
import { HTTPRoutes, Ingresses, IngressRoutes, Services } from "../kubernetes/model/network.ts";
import { type Api, listIfServed } from "../kubernetes/model/read.ts";
import { WORKLOAD_KINDS } from "../kubernetes/model/workload.ts";

export type ClusterObjects = Awaited<ReturnType<typeof readClusterObjects>>;

/** Reads the Flux objects and what they deploy, with one request for each kind. @throws CastleError kubernetes/… */
export async function readClusterObjects(api: Api, signal: AbortSignal | undefined) {
  // A kind that the cluster does not have has no items.
  const read = async <T>(kind: ResourceKind<T>) => (await listIfServed(api, kind, { signal })) ?? [];
  const [
    kustomizations,
    releases,
    services,
    ingresses,
    httpRoutes,
    ingressRoutes,
    certificates,
    ...workloads
  ] = await Promise.all([
    read(Kustomizations),
    read(HelmReleases),
    read(Services),
    read(Ingresses),
    read(HTTPRoutes),
    read(IngressRoutes),
    read(Certificates),
    ...WORKLOAD_KINDS.map(read),
  ]);
  return {
    kustomizations,
    releases,
    services,
    ingresses,
    httpRoutes,
    ingressRoutes,
    certificates,
    workloads: workloads.flat(),
  };
}
