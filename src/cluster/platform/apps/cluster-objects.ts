import { HelmReleases, Kustomizations } from "../../../clients/flux/model.ts";
import { Certificates } from "../../../clients/kubernetes/model/cert-manager.ts";
import type { ResourceKind } from "../../../clients/kubernetes/model/kind.ts";
import { HTTPRoutes, Ingresses, IngressRoutes, Services } from "../../../clients/kubernetes/model/network.ts";
import { type Api, listIfServed } from "../../../clients/kubernetes/model/read.ts";
import { WORKLOAD_KINDS } from "../../../clients/kubernetes/model/workload.ts";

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
