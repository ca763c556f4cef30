import type { ResourceKind } from "../../../clients/kubernetes/model/kind.ts";
import type { Manifest } from "./manifest.ts";

/** Reads a manifest as a cluster's object. Undefined if it has another kind, or is from a file and is not valid. */
export function parseObject<T>(
  manifest: Manifest | undefined,
  { kind, shape }: ResourceKind<T>,
): T | undefined {
  return manifest?.kind === kind ? shape.safeParse(manifest.body).data : undefined;
}

/** All objects of a kind, each with its manifest. */
export function selectObjects<T extends object>(
  manifests: readonly Manifest[],
  kind: ResourceKind<T>,
): readonly (T & { readonly manifest: Manifest })[] {
  return manifests.flatMap((manifest) => {
    const object = parseObject(manifest, kind);
    return object === undefined ? [] : [{ ...object, manifest }];
  });
}
