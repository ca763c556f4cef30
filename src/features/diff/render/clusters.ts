import { identify } from "../owner.ts";
import type { Entry } from "./entry.ts";
import type { RenderedCluster, RenderedOwner } from "./rendered.ts";
import { ASSUMED_ROOT } from "./tasks.ts";

const OWNER_KIND = /^(?:Kustomization|HelmRelease|Application|ApplicationSet|FluxInstance)$/;
const EXCLUSIVE_KIND = /^(?:Deployment|StatefulSet|DaemonSet|PersistentVolumeClaim)$/;

/** Decides which entries of the two trees describe the same cluster. */
export function findClusters(before: readonly Entry[], after: readonly Entry[]): readonly RenderedCluster[] {
  const clusters: RenderedCluster[] = [];
  for (const next of pairEntries(before, after)) {
    const index = clusters.findIndex(
      (one) => canShare(one.before, next.before) && canShare(one.after, next.after),
    );
    const found = clusters[index];
    if (found === undefined) clusters.push(next);
    else
      clusters[index] = {
        ...found,
        before: [...found.before, ...next.before],
        after: [...found.after, ...next.after],
      };
  }
  return clusters.flatMap(({ name, before, after }) =>
    splitDestinations({
      name,
      before: joinAssumedRoots(before, after),
      after: joinAssumedRoots(after, before),
    }),
  );
}

function pairEntries(before: readonly Entry[], after: readonly Entry[]): readonly RenderedCluster[] {
  const marks = new Map([...before, ...after].map((entry) => [entry, new Set(listMarks(entry.owners))]));
  const candidates = before
    .flatMap((old) =>
      after.flatMap((next) => {
        // An app that is moved out of its parent's folder is removed, and no successor of the cluster.
        const shared = [...(marks.get(old) ?? [])].filter((mark) => marks.get(next)?.has(mark)).length;
        const isSameFolder = old.folder === next.folder;
        return isSameFolder || (shared > 0 && old.isLeftOver === next.isLeftOver)
          ? [{ old, next, shared, isSameFolder }]
          : [];
      }),
    )
    .toSorted(
      (one, other) => Number(other.isSameFolder) - Number(one.isSameFolder) || other.shared - one.shared,
    );
  const taken = new Set<Entry>();
  const paired = candidates.flatMap(({ old, next }) => {
    if (taken.has(old) || taken.has(next)) return [];
    taken.add(old).add(next);
    return [{ name: next.folder, before: old.owners, after: next.owners }];
  });
  const isAlone = (entry: Entry) => !taken.has(entry) && !entry.isLeftOver;
  return [
    ...paired,
    ...before.filter(isAlone).map(({ folder, owners }) => ({ name: folder, before: owners, after: [] })),
    ...after.filter(isAlone).map(({ folder, owners }) => ({ name: folder, before: [], after: owners })),
  ];
}

/** Returns the names that are unique in a cluster: those of its owners, and of its objects of an `EXCLUSIVE_KIND`. */
function listMarks(owners: readonly RenderedOwner[]): readonly string[] {
  return owners.flatMap((owner) => [
    ...(isAssumed(owner) ? [] : [owner.name]),
    ...owner.objects.filter(({ kind }) => EXCLUSIVE_KIND.test(kind)).map(identify),
  ]);
}

/** Whether two roots can belong to one cluster. Those that were applied by hand can, but Flux has only one root. */
function canShare(one: readonly RenderedOwner[], other: readonly RenderedOwner[]): boolean {
  if ([one[0], other[0]].some((root) => root?.manifest.kind === "Kustomization" && !isAssumed(root)))
    return false;
  const marks = new Set(listMarks(one));
  return !listMarks(other).some((mark) => marks.has(mark));
}

function isAssumed({ manifest }: RenderedOwner): boolean {
  return manifest.name === ASSUMED_ROOT;
}

/**
 * Merges the assumed roots into one, which exists even after its last file is deleted. If the other tree has the real
 * root Kustomization, the merged one gets its name.
 */
function joinAssumedRoots(
  owners: readonly RenderedOwner[],
  others: readonly RenderedOwner[],
): readonly RenderedOwner[] {
  const roots = owners.filter(isAssumed);
  const root = roots[0] ?? (owners.length === 0 ? others.find(isAssumed) : undefined);
  if (root === undefined) return owners;
  const { name, manifest } =
    others[0]?.manifest.kind === "Kustomization" && !owners.some((one) => one.name === others[0]?.name)
      ? others[0]
      : root;
  const joined = {
    ...root,
    name,
    manifest,
    key: roots.map(({ key }) => key).join(),
    objects: roots.flatMap(({ objects }) => objects),
    files: roots.flatMap(({ files }) => files),
    omissions: roots.flatMap(({ omissions }) => omissions),
    problems: roots.flatMap(({ problems }) => problems),
  };
  return [joined, ...owners.filter((owner) => !isAssumed(owner))];
}

/** Each destination gets its own owners, and of their parents only the objects that lead to them. */
function splitDestinations({ name, before, after }: RenderedCluster): readonly RenderedCluster[] {
  return [...new Set([...before, ...after].map(({ destination }) => destination))].map((destination) => {
    const own = [...before, ...after].filter((owner) => owner.destination === destination);
    const names = new Set(own.flatMap((owner) => [owner.name, ...owner.parents]));
    const select = (owners: readonly RenderedOwner[]) =>
      owners
        .filter((owner) => names.has(owner.name))
        .map((owner) =>
          owner.destination === destination
            ? owner
            : { ...owner, objects: owner.objects.filter(({ kind }) => OWNER_KIND.test(kind)) },
        );
    const shown = /"name":"([^"]*)"/.exec(destination)?.[1] ?? destination;
    return { name: shown || name, before: select(before), after: select(after) };
  });
}
