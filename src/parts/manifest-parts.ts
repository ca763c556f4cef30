import { cilium, CILIUM_CHART_PART } from "../manifests/platform/cilium.ts";
import type { ModuleFiles, PlatformSpec } from "../manifests/platform/component.ts";
import { allComponents } from "../manifests/platform/components.ts";
import type { PartRecipe } from "./part.ts";

/** Definitions and roles that the components' authors publish in their modules (Apache-2.0, Traefik's MIT). */
export const manifestParts: readonly PartRecipe[] = allComponents.flatMap(([, { manifests }]) =>
  manifests === undefined ? [] : [toFilesPart(manifests)],
);

/** Manifests that are published as release files: those that this cluster needs, or all. */
export function listReleaseParts(castle?: PlatformSpec): readonly PartRecipe[] {
  return allComponents.flatMap(([, descriptor]) => {
    const { releaseManifests } = descriptor;
    if (releaseManifests === undefined || (castle !== undefined && !descriptor.isEnabled(castle))) return [];
    const { url, checksums, ...about } = releaseManifests;
    const source = { kind: "release", file: { url, checksums } } as const;
    return { ...about, set: "platform", needs: [], wanted: false, source };
  });
}

/** The names of the parts that this cluster's platform is rendered from. */
export function listRenderParts(castle: PlatformSpec): readonly string[] {
  const names = [...manifestParts, ...listReleaseParts(castle)].map(({ name }) => name);
  return cilium.isEnabled(castle) ? [...names, CILIUM_CHART_PART] : names;
}

export function toFilesPart({ group, folders, ...about }: ModuleFiles): PartRecipe {
  const entries = folders.flatMap(({ module, root, files }) =>
    files.map(([target, path]) => [target, { module, path: `${root}/${path}` }] as const),
  );
  const source = { kind: "module-files", group, files: Object.fromEntries(entries) } as const;
  return { ...about, set: "platform", needs: [], wanted: true, source };
}
