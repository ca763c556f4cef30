import type { ModuleFiles } from "../platform/component.ts";
import { allComponents } from "../platform/components.ts";
import type { PartRecipe } from "./part.ts";

/** Definitions and roles that the components' authors publish in their modules (Apache-2.0, Traefik's MIT). */
export const manifestParts: readonly PartRecipe[] = allComponents.flatMap(([, { manifests }]) =>
  manifests === undefined ? [] : [toFilesPart(manifests)],
);

export function toFilesPart({ group, folders, ...about }: ModuleFiles): PartRecipe {
  const entries = folders.flatMap(({ module, root, files }) =>
    files.map(([target, path]) => [target, { module, path: `${root}/${path}` }] as const),
  );
  const source = { kind: "module-files", group, files: Object.fromEntries(entries) } as const;
  return { ...about, set: "platform", needs: [], wanted: true, source };
}
