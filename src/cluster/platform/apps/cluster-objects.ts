import { HelmReleases, Kustomizations } from "../../../clients/flux/model.ts";
import { Certificates } from "../../../clients/kubernetes/model/cert-manager.ts";
import type { ResourceKind } from "../../../clients/kubernetes/model/kind.ts";
import { HTTPRoutes, Ingresses, IngressRoutes, Services } from "../../../clients/kubernetes/model/network.ts";
import { type Api, listIfServed } from "../../../clients/kubernetes/model/read.ts";
import { WORKLOAD_KINDS } from "../../../clients/kubernetes/model/workload.ts";
import { awaitFields } from "../../../support/await-fields.ts";

export type ClusterObjects = Awaited<ReturnType<typeof readClusterObjects>>;

/** Reads the Flux objects and what they deploy, with one request for each kind. @throws CastleError kubernetes/… */
export async function readClusterObjects(api: Api, signal: AbortSignal | undefined) {
  // A kind that the cluster does not have has no items.
  const read = async <T>(kind: ResourceKind<T>) => (await listIfServed(api, kind, { signal })) ?? [];
  return awaitFields({
    kustomizations: read(Kustomizations),
    releases: read(HelmReleases),
    services: read(Services),
    ingresses: read(Ingresses),
    httpRoutes: read(HTTPRoutes),
    ingressRoutes: read(IngressRoutes),
    certificates: read(Certificates),
    workloads: Promise.all(WORKLOAD_KINDS.map(read)).then((lists) => lists.flat()),
  });
}
