import { ADD_ONS, type PlatformSpec } from "../manifests/platform/component.ts";
import { descriptors } from "../manifests/platform/components.ts";
import type { Castle } from "../spec/castle.ts";
import { listLabVms } from "../spec/driver.ts";
import type { Part, PartSet } from "./part.ts";

/** Every set, in the order of the catalogue. */
export const allPartSets: readonly PartSet[] = [
  "machines",
  "vms",
  "cilium",
  "storage",
  "platform",
  ...ADD_ONS,
];

/** The part sets that a lab needs. Without gitops it needs no platform parts. */
export function partSets(
  castle: PlatformSpec & Partial<Pick<Castle, "nodes" | "backup">>,
): readonly PartSet[] {
  const cluster: PartSet[] = castle.network?.cni === "cilium" ? ["machines", "cilium"] : ["machines"];
  if (listLabVms({ nodes: castle.nodes ?? [] }).length > 0) cluster.push("vms");
  const hasDisks = castle.nodes?.some(({ storage }) => storage !== undefined) === true;
  if (hasDisks || castle.backup?.schedule !== undefined) cluster.push("storage");
  if (castle.gitops === undefined) return cluster;
  return [...cluster, "platform", ...ADD_ONS.filter((name) => descriptors[name].isEnabled(castle))];
}

/**
 * Whether a lab needs this part before it starts: the cluster's parts and the files that the platform is rendered from.
 * The platform's programs can arrive while the machines boot.
 */
export function isNeededFirst({ set, source }: Pick<Part, "set" | "source">): boolean {
  return (
    ["machines", "vms", "cilium", "storage"].includes(set) ||
    ["module-files", "release", "nginx-base"].includes(source.kind)
  );
}
