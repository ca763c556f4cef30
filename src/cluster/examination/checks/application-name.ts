import { objectShape } from "../../../clients/kubernetes/model/meta.ts";
import { STORAGE_NAMESPACE } from "../../../manifests/platform/storage/layout.ts";
import type { Examination } from "../examination.ts";
import { findFluxOwner } from "../../../manifests/read/objects/flux-objects.ts";
import { type Manifest, objectName } from "../../../manifests/read/objects/manifest.ts";
import type { FindingBody } from "../rule.ts";
import { APP_ANNOTATION } from "../../../formats/kubernetes-keys.ts";

export function isPlatform({ labels, namespace }: Manifest): boolean {
  return labels["app.kubernetes.io/part-of"] === "castle" || namespace === STORAGE_NAMESPACE;
}

/** Its folder in PATH/apps, else the user's Flux object that deploys it, else its own name. */
export function nameApplication(manifest: Manifest, all: readonly Manifest[]): string {
  const chain = new Set([manifest]);
  for (const one of chain) {
    const folder = objectShape.safeParse(one.body).data?.metadata.annotations[APP_ANNOTATION];
    if (folder !== undefined) return folder;
    const wanted = findFluxOwner(one);
    const owner = wanted && all.find((other) => objectName(other) === objectName(wanted));
    if (owner !== undefined && !isPlatform(owner)) chain.add(owner);
  }
  return ([...chain].find(({ kind }) => kind === "HelmRelease" || kind === "Kustomization") ?? manifest).name;
}

/** Names the application in a finding, unless the object is the platform's. @param object KIND NAMESPACE/NAME */
export function markApplication(
  finding: FindingBody,
  objects: Examination["objects"],
  object = finding.object,
): FindingBody {
  const all = objects.unreachable === undefined ? objects.objects : [];
  const manifest = all.find((one) => objectName(one) === object);
  if (manifest === undefined || isPlatform(manifest)) return finding;
  return { ...finding, application: nameApplication(manifest, all) };
}
