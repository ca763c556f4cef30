import { basename } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { YamlFile } from "../../manifests/read/objects/yaml-documents.ts";
import { listPredecessors } from "./data/policies.ts";
import type { RenderTools } from "./render/builder.ts";
import { renderTrees, type TreePair } from "./render/render.ts";
import {
  findChangedOwners,
  indexOwners,
  type RenderedCluster,
  type RenderedOwner,
} from "./render/rendered.ts";

const MAX_RENDERED_COMMITS = 20;

export interface RunningClusters {
  readonly clusters: readonly RenderedCluster[];
  readonly earlier: readonly { readonly object: string; readonly commit: string }[];
}

/**
 * An owner that does not build in the base still runs the last commit that does. If the change repairs or removes such
 * an owner, that commit's objects replace those of the base.
 */
export async function findRunning(
  rendered: readonly RenderedCluster[],
  trees: TreePair,
  tools: RenderTools,
): Promise<RunningClusters> {
  const earlier: { object: string; commit: string }[] = [];
  const parsed = new Map<string, YamlFile>();
  let clusters = rendered;
  let inputs = clusters.flatMap((one) => listBroken(one).flatMap((owner) => listCauses(owner, one.before)));
  for (let count = 0; count < MAX_RENDERED_COMMITS && inputs.length > 0; count += 1) {
    const names = new Set(inputs.map((file) => basename(file)));
    const older = await trees.readEarlier?.((path) => names.has("*") || names.has(basename(path)));
    if (older === undefined) break;
    const render = async (isWanted: (owner: RenderedOwner) => boolean) =>
      (await renderTrees({ ...trees, ...older }, tools, { parsed, isWanted })).clusters;
    // A draft shows a missing file without running kustomize.
    const drafts = await render(() => false);
    const wanted = clusters.flatMap((cluster) => {
      const old = indexOwners(findOwners(drafts, cluster) ?? []);
      return listBroken(cluster)
        .filter(({ name }) => !old.get(name)?.problems.some(({ missing }) => missing))
        .flatMap((broken) => [broken, ...listWaiting(cluster, broken)]);
    });
    const isWanted = ({ name, parents }: RenderedOwner) =>
      wanted.some((one) => [name, ...parents].includes(one.name) || one.parents.includes(name));
    const found = wanted.length === 0 ? drafts : await render(isWanted);
    inputs = [];
    clusters = clusters.map((cluster) => {
      const owners = findOwners(found, cluster);
      let current = cluster;
      for (const broken of owners === undefined ? [] : listBroken(cluster)) {
        const { name, parents } = broken;
        const old = indexOwners(owners ?? []);
        // A parent that does not build may hide it.
        const relevant = old.has(name) ? [name] : parents;
        if (relevant.some((one) => old.get(one)?.problems.length)) continue;
        const waiting = listWaiting(current, broken).filter(
          (one) => old.get(one.name)?.problems.length === 0,
        );
        for (const held of [broken, ...waiting]) {
          current = replaceOwner(current, held, owners ?? []);
          if (old.has(held.name)) earlier.push({ object: held.name, commit: older.commit });
        }
      }
      inputs.push(...listBroken(current).flatMap((owner) => listCauses(owner, owners ?? [])));
      return current;
    });
  }
  return { clusters, earlier };
}

/** The owners that a cluster had in an earlier commit. */
function findOwners(older: readonly RenderedCluster[], { name }: RenderedCluster) {
  return (older.length === 1 ? older[0] : older.find((one) => one.name === name))?.before;
}

function listBroken({ before, after }: RenderedCluster): readonly RenderedOwner[] {
  const next = indexOwners(after);
  return before.filter(({ name, problems }) => problems.length > 0 && !next.get(name)?.problems.length);
}

/** The Kustomizations that the change affects, and that `dependsOn` has kept at the same commit as a broken one. */
function listWaiting(cluster: RenderedCluster, { name }: RenderedOwner): readonly RenderedOwner[] {
  const changed = findChangedOwners(cluster);
  return cluster.before.filter(
    (one) => changed.has(one.name) && listPredecessors(one, cluster.before).some((at) => at.name === name),
  );
}

/** The files whose content decides whether an owner builds. `*` stands for those of a chart and its values. */
function listCauses(owner: RenderedOwner, owners: readonly RenderedOwner[]): readonly string[] {
  const chain = owners.filter(({ name }) => name === owner.name || owner.parents.includes(name));
  return owner.releases.length > 0
    ? ["*"]
    : [owner, ...chain].flatMap(({ files, manifest }) => [...files, manifest.origin.replace(/:\d+$/, "")]);
}

/** Its children follow the base, except those that it has not been able to create, update, or delete. */
function replaceOwner(cluster: RenderedCluster, broken: RenderedOwner, older: readonly RenderedOwner[]) {
  const [base, old, next] = [indexOwners(cluster.before), indexOwners(older), indexOwners(cluster.after)];
  const isOnlyIn = (owner: RenderedOwner, other: typeof old) => {
    const at = owner.parents.indexOf(broken.name);
    return at >= 0 && !other.has(owner.parents[at + 1] ?? owner.name);
  };
  const last = old.get(broken.name) ?? { ...broken, objects: [], hooks: [], omissions: [], problems: [] };
  // An unchanged owner is only a draft.
  const running = last.isDraft ? (next.get(last.name) ?? last) : last;
  const before = cluster.before
    .filter((owner) => !isOnlyIn(owner, old))
    .map((owner) => {
      if (owner.name === broken.name) return { ...running, manifest: owner.manifest };
      const applied = owner.parents.at(-1) === broken.name ? old.get(owner.name) : undefined;
      if (applied === undefined || isDeepStrictEqual(applied.manifest.body, owner.manifest.body))
        return owner;
      const isRendered = owner.release !== undefined && !owner.isDraft && !applied.isDraft;
      return isRendered ? applied : { ...owner, manifest: applied.manifest };
    });
  return {
    ...cluster,
    before: [...before, ...older.filter((one) => isOnlyIn(one, base) && !base.has(one.name))],
  };
}
