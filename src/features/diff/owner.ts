import type { Release } from "../../manifests/read/charts/release.ts";
import type { Manifest } from "../../manifests/read/objects/manifest.ts";

/** Applies objects and prunes them: a Flux Kustomization, a HelmRelease, or an Argo CD Application. */
export interface Owner {
  /** KIND NAMESPACE/NAME. It is the same in both trees. */
  readonly name: string;
  /** After patches and substitution. For a generated owner, what its generator creates. */
  readonly manifest: Manifest;
  /** The ApplicationSet, FluxInstance, or HelmRelease that creates `manifest`, which is then in no owner's objects. */
  readonly generator?: Manifest | undefined;
  /** Without Helm's hooks and its folder crds. Cluster-scoped objects have the namespace "". */
  readonly objects: readonly Manifest[];
  /** Why `objects` may be incomplete or inexact. An object that such an owner lacks may still exist. */
  readonly gaps: readonly string[];
  /** All parts that were not rendered, also those that are equal in both trees and therefore no gap. */
  readonly omitted?: readonly { readonly reason: string; readonly namespace?: string | undefined }[];
  /** For a HelmRelease. `chartName` is known if the chart was rendered. */
  readonly release?: (Release & { readonly chartName?: string }) | undefined;
}

/** What one cluster receives from the base and from the working tree. */
export interface ClusterChange {
  readonly before: readonly Owner[];
  readonly after: readonly Owner[];
  /** The objects of `after` that fail the API server's validation, as KIND NAMESPACE/NAME. */
  readonly invalid?: readonly string[];
}

/** An object that both trees have, whether it differs or not. */
export interface ObjectPair {
  readonly before: Manifest;
  readonly after: Manifest;
  /** Its owner in the working tree. */
  readonly owner: Owner;
}

/** Identifies an object in a cluster, in any version of its API. */
export function identify({ apiVersion, kind, namespace, name }: Manifest): string {
  return `${apiVersion.replace(/\/?[^/]*$/, "")} ${kind} ${namespace}/${name}`;
}

/** KIND NAMESPACE/NAME, or KIND NAME. */
export function formatObject({
  kind,
  namespace,
  name,
}: Pick<Manifest, "kind" | "namespace" | "name">): string {
  return namespace === "" ? `${kind} ${name}` : `${kind} ${namespace}/${name}`;
}

/** By `identify`. If two owners apply an object, the last one counts. */
export function indexObjects<T extends Owner>(
  owners: readonly T[],
): ReadonlyMap<string, { object: Manifest; owner: T }> {
  return new Map(
    owners.flatMap((owner) => owner.objects.map((object) => [identify(object), { object, owner }])),
  );
}

export function pairObjects({ before, after }: ClusterChange): readonly ObjectPair[] {
  const old = indexObjects(before);
  return [...indexObjects(after)].flatMap(([id, { object, owner }]) => {
    const found = old.get(id);
    return found === undefined ? [] : [{ before: found.object, after: object, owner }];
  });
}
