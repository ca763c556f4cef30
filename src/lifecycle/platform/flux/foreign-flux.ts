import { CastleError } from "../../../errors/castle-error.ts";
import { FLUX_KINDS } from "../../../flux/model.ts";
import { type Api, listIfServed } from "../../../kubernetes/model/read.ts";
import type { KubernetesObject } from "../../../kubernetes/object.ts";

const KINDS = ["Kustomization", "GitRepository"] as const;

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
      return isWanted && labels["app.kubernetes.io/part-of"] !== "castle"
        ? `${kind.toLowerCase()}/${name}`
        : [];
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
    message: `The cluster has a Flux that castle did not set up: ${objects.join(", ")} in flux-system. If castle changed them, Flux would delete your applications. Flux was not changed`,
    hint: 'remove gitops from castle.yaml to keep your Flux; or follow "Take over a running Flux" in docs/gitops.md, which keeps the applications',
    details: { objects },
  });
}
