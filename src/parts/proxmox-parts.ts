import { CILIUM_CHART_PART } from "../manifests/platform/cilium.ts";
import type { PlatformSpec } from "../manifests/platform/component.ts";
import type { Castle } from "../spec/castle.ts";
import { manifestParts } from "./manifest-parts.ts";
import type { Part } from "./part.ts";
import { partSets } from "./part-sets.ts";
import type { ImageRecipe } from "../clients/registry/recipe.ts";

/**
 * The parts that castle needs to install the platform on Proxmox: upstream manifests, and images that no public
 * registry has. The nodes pull everything else.
 * @returns names
 */
export function proxmoxParts(
  castle: PlatformSpec & Pick<Castle, "registry">,
  catalogue: readonly Part[],
): readonly string[] {
  return [
    ...(castle.network?.cni === "cilium" ? [CILIUM_CHART_PART] : []),
    ...(castle.gitops === undefined ? [] : manifestParts.map(({ name }) => name)),
    ...(castle.registry === undefined ? [] : ownImageParts(castle, catalogue).map(({ name }) => name)),
  ];
}

/** The programs that castle runs for a Proxmox cluster, unless a compatible version is on PATH. */
export function proxmoxPrograms({
  sites = [],
  nodes = [],
  backup,
}: Partial<Pick<Castle, "sites" | "nodes" | "backup">>): readonly string[] {
  const hasData = backup?.to !== undefined || nodes.some(({ storage }) => storage !== undefined);
  return ["talosctl", "kubectl", ...(sites.length === 0 ? [] : ["hugo"]), ...(hasData ? ["restic"] : [])];
}

/** Whether castle installs a chart itself. */
export function needsHelm({ network, bootstrap = [] }: Pick<Castle, "network" | "bootstrap">): boolean {
  return (
    network.cni === "cilium" || [network.bootstrap, ...bootstrap].some((entry) => entry?.chart !== undefined)
  );
}

export interface OwnImagePart {
  readonly name: string;
  readonly recipe: ImageRecipe;
}

/** castle's own images that this cluster runs. */
export function ownImageParts(castle: PlatformSpec, catalogue: readonly Part[]): readonly OwnImagePart[] {
  const sets = partSets(castle);
  return catalogue.flatMap(({ name, set, source }) =>
    source.kind === "image" && source.recipe.own === true && sets.includes(set)
      ? [{ name, recipe: source.recipe }]
      : [],
  );
}
