import type { Castle } from "../spec/castle.ts";
import { manifestParts } from "./manifest-parts.ts";
import type { Part } from "./part.ts";
import { partSets } from "./part-sets.ts";

/**
 * What castle itself works with to raise a platform on a rack: upstream's manifests, and the
 * images that no public registry has. All else the nodes pull.
 * @returns names
 */
export function rackParts(
  castle: Pick<Castle, "gitops" | "monitoring" | "registry">,
  catalogue: readonly Part[],
): readonly string[] {
  return [
    ...(castle.gitops === undefined ? [] : manifestParts.map(({ name }) => name)),
    ...(castle.registry === undefined ? [] : ownImageParts(castle, catalogue).map(({ name }) => name)),
  ];
}

/** The programs that castle calls for a castle on a rack, each where this machine's PATH has none that fits. */
export function rackPrograms({ sites = [] }: Pick<Castle, "sites">): readonly string[] {
  return ["talosctl", "kubectl", ...(sites.length === 0 ? [] : ["hugo"])];
}

/** The images that castle made itself and this castle runs. */
export function ownImageParts(castle: Pick<Castle, "gitops" | "monitoring">, catalogue: readonly Part[]) {
  const sets = partSets(castle);
  return catalogue.flatMap(({ name, set, source }) =>
    source.kind === "image" && source.recipe.own === true && sets.includes(set)
      ? [{ name, recipe: source.recipe }]
      : [],
  );
}
