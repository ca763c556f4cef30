import { CastleError } from "../../../support/errors/castle-error.ts";
import { FLUX_KINDS } from "../../../clients/flux/model.ts";
import type { Metadata } from "../../../clients/kubernetes/model/meta.ts";
import { type Api, listIfServed } from "../../../clients/kubernetes/model/read.ts";
import type { KubernetesObject } from "../../../clients/kubernetes/object.ts";

const KINDS = ["Kustomization", "GitRepository"] as const;

export function isCastles({ labels }: Pick<Metadata, "labels">): boolean {
  return labels["app.kubernetes.io/part-of"] === "castle";
}

/** The user's own Flux objects that have the names of castle's, as KIND/NAME. */
export async function findForeignFlux(
  api: Api,
  wanted: readonly KubernetesObject[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  const found = KINDS.map(async (kind) => {
    const list = await listIfServed(api, FLUX_KINDS[kind], { signal });
    return (list ?? []).flatMap(({ metadata: { name, namespace, labels } }) => {
      const isWanted = wanted.some(
        (one) => one.kind === kind && one.metadata.name === name && one.metadata.namespace === namespace,
      );
      return isWanted && !isCastles({ labels }) ? `${kind.toLowerCase()}/${name}` : [];
    });
  });
  return (await Promise.all(found)).flat();
}

/**
 * Pointing such an object to castle's folder would make Flux delete everything that it has applied.
 * @throws CastleError gitops/foreign-flux
 */
export function assertNoForeignFlux(objects: readonly string[] = []): void {
  if (objects.length === 0) return;
  throw new CastleError("gitops/foreign-flux", {
    message: `Your own Flux objects in flux-system have the names of castle's: ${objects.join(", ")}. If castle changed them, Flux would delete your applications. Flux was not changed`,
    hint: 'remove from castle.yaml what your tree installs itself; or follow "Resolve a name conflict" in docs/tasks/existing-flux.md, which keeps the applications',
    details: { objects },
  });
}
