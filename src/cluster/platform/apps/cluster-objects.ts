import { HelmReleases, Kustomizations } from "../../../clients/flux/model.ts";
import { Certificates } from "../../../clients/kubernetes/model/cert-manager.ts";
import type { ResourceKind, ObjectOf } from "../../../clients/kubernetes/model/kind.ts";
import { HTTPRoutes, Ingresses, IngressRoutes, Services } from "../../../clients/kubernetes/model/network.ts";
import { type Api, listIfServed } from "../../../clients/kubernetes/model/read.ts";
import { WORKLOAD_KINDS, type Workload } from "../../../clients/kubernetes/model/workload.ts";
import { awaitFields } from "../../../support/await-fields.ts";

export interface ClusterObjects {
  readonly kustomizations: readonly ObjectOf<typeof Kustomizations>[];
  readonly releases: readonly ObjectOf<typeof HelmReleases>[];
  readonly services: readonly ObjectOf<typeof Services>[];
  readonly ingresses: readonly ObjectOf<typeof Ingresses>[];
  readonly httpRoutes: readonly ObjectOf<typeof HTTPRoutes>[];
  readonly ingressRoutes: readonly ObjectOf<typeof IngressRoutes>[];
  readonly certificates: readonly ObjectOf<typeof Certificates>[];
  readonly workloads: readonly Workload[];
}

/** Reads the Flux objects and what they deploy, with one request for each kind. @throws CastleError kubernetes/… */
export async function readClusterObjects(api: Api, signal: AbortSignal | undefined): Promise<ClusterObjects> {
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
