import type { PoolSpec } from "../schema-nodes.ts";
import type { Spec } from "../schema.ts";

/** The pools that every cluster has, in addition to nodes.pools. */
export const BUILT_IN_POOLS: readonly string[] = ["controlPlanes", "workers"];

/** Each pool's section of castle.yaml, including empty pools. */
export function listPoolSections({ nodes }: Pick<Spec, "nodes">): ReadonlyMap<string, PoolSpec> {
  return new Map<string, PoolSpec>([
    ["controlPlanes", nodes?.controlPlanes ?? {}],
    ["workers", nodes?.workers ?? {}],
    ...Object.entries(nodes?.pools ?? {}),
  ]);
}

export function locatePool(pool: string): readonly [string, ...string[]] {
  return BUILT_IN_POOLS.includes(pool) ? ["nodes", pool] : ["nodes", "pools", pool];
}
