import { dirname } from "node:path";
import { groupBy } from "es-toolkit";
import { isArgoApp } from "./argo.ts";
import { type BuiltObject, nameOf } from "./objects.ts";
import { isBelow } from "./source-files.ts";
import type { NestedSource } from "./sources.ts";
import { asText } from "../../../spec/config-tree.ts";

/** An app that a cluster may start from. */
export interface Root {
  readonly object: BuiltObject;
  /** Probably not in use, in a repository where apps deploy other apps. */
  readonly isLeftOver: boolean;
}

/**
 * The roots, grouped by cluster, with the most likely ones first. An app in another app's folder is either deployed by
 * it or disabled, unless each leads to the other, as when Argo CD manages itself.
 * @param folders the folders that each app deploys
 */
export function findRoots(
  folders: ReadonlyMap<BuiltObject, readonly string[]>,
  sources: readonly NestedSource[],
): readonly (readonly Root[])[] {
  const all = [...folders.keys()];
  const inner = new Map(
    [...folders].map(([app, own]) => [
      app,
      all.filter(({ file, isFromChart }) => !isFromChart && own.some((folder) => isBelow(file, folder))),
    ]),
  );
  const apps = all.map((object) => {
    const reach = new Set(inner.get(object));
    for (const one of reach) for (const next of inner.get(one) ?? []) reach.add(next);
    return { object, reach };
  });
  const isNested = apps.some(({ reach }) => reach.size > 0);
  const roots = apps
    .toSorted((one, other) => other.reach.size - one.reach.size)
    .flatMap(({ object, reach }) => {
      const isTop = apps.every((other) => !other.reach.has(object) || reach.has(other.object));
      const isCopy = sources.some(({ folder }) => isBelow(object.file, folder));
      if (isTop) return [{ object, isLeftOver: isCopy || (isNested && reach.size === 0) }];
      // A root Application is applied by hand, so it can be anywhere.
      return isArgoApp(object) && reach.size > 1 ? [{ object, isLeftOver: true }] : [];
    });
  // The roots of one folder share a cluster. If two have the same name, each file is a cluster.
  return Object.values(groupBy(roots, ({ object }) => dirname(object.file))).flatMap((group) => {
    const names = new Set(group.map(({ object }) => `${asText(object.body["kind"])} ${nameOf(object)}`));
    return names.size === group.length ? [group] : Object.values(groupBy(group, ({ object }) => object.file));
  });
}
