import type { ComponentFiles } from "./component.ts";
import { FLUX_NAMESPACE } from "./flux-controller.ts";
import type { Manifest } from "./manifest.ts";
import type { PlatformContext } from "./platform-context.ts";
import { annotate } from "./upstream.ts";

const APPLY_POLICY = "kustomize.toolkit.fluxcd.io/ssa";
const ONLY_CREATE = "IfNotPresent";

/** Records a kept controller's Deployment in the component's folder, for runs without a cluster to ask. */
export function keptFile(controller: string): string {
  return `${controller}.kept`;
}

/** Records in the folder of castle-sync that Flux is the user's, as JSON of `KeptFlux`. */
export const KEPT_FLUX_FILE = "flux.json";

/** Whether the object must be left alone if it exists. */
export function isFallback({
  metadata,
}: {
  readonly metadata: Pick<Manifest["metadata"], "name" | "annotations">;
}): boolean {
  return metadata.annotations?.[APPLY_POLICY] === ONLY_CREATE;
}

/**
 * One file for each controller. Where the user has their own, Flux only creates the objects that are missing. They
 * cannot be left out: after a rebuild, the user's installation may itself depend on a HelmRelease.
 */
export function renderControllers(
  controllers: Readonly<Record<string, readonly Manifest[]>>,
  { keptControllers = {} }: PlatformContext,
): ComponentFiles {
  const files: Record<string, readonly Manifest[]> = {};
  const extraFiles: Record<string, string> = {};
  for (const [name, objects] of Object.entries(controllers)) {
    const kept = keptControllers[name];
    files[`${name}.yaml`] = objects;
    if (kept === undefined) continue;
    // With another name, castle's Deployment would run next to the user's.
    const hasSameName = kept === `${FLUX_NAMESPACE}/${name}`;
    files[`${name}.yaml`] = objects
      .filter(({ kind }) => hasSameName || kind === "CustomResourceDefinition")
      .map((object) => annotate(object, APPLY_POLICY, ONLY_CREATE));
    extraFiles[keptFile(name)] = `${kept}\n`;
  }
  return { files, extraFiles };
}
