import { CILIUM_CHART_PART } from "../platform/cilium.ts";
import type { PlatformSpec } from "../platform/component.ts";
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
  castle: PlatformSpec & Pick<Castle, "registry">,
  catalogue: readonly Part[],
): readonly string[] {
  return [
    ...(castle.network?.cni === "cilium" ? [CILIUM_CHART_PART] : []),
    ...(castle.gitops === undefined ? [] : manifestParts.map(({ name }) => name)),
    ...(castle.registry === undefined ? [] : ownImageParts(castle, catalogue).map(({ name }) => name)),
  ];
}

/** The programs that castle calls for a castle on a rack, each where this machine's PATH has none that fits. */
export function rackPrograms({
  sites = [],
  nodes = [],
}: Partial<Pick<Castle, "sites" | "nodes">>): readonly string[] {
  const hasDisks = nodes.some(({ storage }) => storage !== undefined);
  return ["talosctl", "kubectl", ...(sites.length === 0 ? [] : ["hugo"]), ...(hasDisks ? ["restic"] : [])];
}

/** Whether castle installs the pod network from a chart. */
export function needsHelm({ network }: Pick<Castle, "network">): boolean {
  return network.cni === "cilium" || network.bootstrap?.chart !== undefined;
}

/** The images that castle made itself and this castle runs. */
export function ownImageParts(castle: PlatformSpec, catalogue: readonly Part[]) {
  const sets = partSets(castle);
  return catalogue.flatMap(({ name, set, source }) =>
    source.kind === "image" && source.recipe.own === true && sets.includes(set)
      ? [{ name, recipe: source.recipe }]
      : [],
  );
}
