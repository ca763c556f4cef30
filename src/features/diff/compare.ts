import type { Charts } from "../../manifests/read/charts/release.ts";
import { hideValues } from "../../clients/kubernetes/helm.ts";
import { type BuildProblem, PATCH_FIX } from "../../manifests/read/repository/build.ts";
import type { SourceFiles } from "../../manifests/read/repository/source-files.ts";
import { Deletions } from "./data/deletions.ts";
import { explainReinstall, identifyTarget } from "./data/policies.ts";
import { listUnknownData, predictData } from "./data/predict.ts";
import { findNewFindings } from "./findings.ts";
import { settleGaps } from "./gaps.ts";
import { type ClusterChange, formatObject, identify, indexObjects, type Owner } from "./owner.ts";
import type { RenderTools } from "./render/builder.ts";
import { renderTrees, type TreePair } from "./render/render.ts";
import {
  findChangedOwners,
  indexOwners,
  type RenderedCluster,
  type RenderedOwner,
  SECRETS_ONLY,
} from "./render/rendered.ts";
import { findDatabaseUpgrades } from "./rules/databases.ts";
import { findInvalidImages } from "./rules/images.ts";
import { findBrokenReferences } from "./rules/references.ts";
import { findRunning } from "./running.ts";
import { findRefusals } from "./rules/refused.ts";
import { listImageChanges, listRestarts } from "./rules/restarts.ts";
import { findUnreadFiles } from "./unread-files.ts";
import { findLostVariables, findNewSubstitutions } from "./variables.ts";
import { isDeepStrictEqual } from "node:util";
import pMap from "p-map";
import type { Manifest } from "../../manifests/read/objects/manifest.ts";
import { ASSUMED_ROOT } from "./render/tasks.ts";
import { asMapping, isMapping } from "../../spec/config-tree.ts";
import {
  type DiffReport,
  mergeReports,
  type ObjectChange,
  type Problem,
  type Unrendered,
} from "./documents.ts";

export interface Comparison {
  readonly report: DiffReport;
  readonly earlier: readonly { object: string; commit: string }[];
  /** `affected` has the names of the owners that are changed, added, or removed. */
  readonly clusters: readonly (ClusterChange & { name: string; affected: readonly string[] })[];
}

/** Predicts what going from one tree of a Flux or Argo CD repository to another does to its clusters. */
export async function compareTrees(trees: TreePair, tools: RenderTools): Promise<Comparison> {
  const { sources, ...rendered } = await renderTrees(trees, tools);
  const { clusters, earlier } = await findRunning(rendered.clusters, trees, tools);
  const results = await Promise.all(
    clusters.map(async (cluster) => compareCluster(await renderUpgrades(cluster), sources[1], tools.charts)),
  );
  const secrets = listSecrets(clusters);
  const reports = results.map(({ cluster: { name }, report }) => {
    const finish = (entry: object) =>
      hideSecrets(clusters.length > 1 ? { ...entry, cluster: name } : entry, secrets);
    return Object.fromEntries(Object.entries(report).map(([key, entries]) => [key, entries.map(finish)]));
  });
  const report = mergeReports([
    ...reports,
    { unrendered: findUnreadFiles(clusters, sources, trees.changed) },
  ]);
  return { earlier, clusters: results.map(({ cluster }) => cluster), report };
}

/** helm-controller upgrades a changed release that the base has. The base may still be its first version. */
async function renderUpgrades(cluster: RenderedCluster): Promise<RenderedCluster> {
  const upgrades = new Map<RenderedOwner, RenderedOwner>();
  const old = new Map(cluster.before.map((owner) => [owner.release && identifyTarget(owner), owner]));
  await pMap(
    cluster.after,
    async (owner) => {
      const base = old.get(identifyTarget(owner));
      if (base === undefined || base.key === owner.key || explainReinstall(base, owner)) return;
      if (base.problems.length > 0 && base.objects.length + base.omissions.length === 0) return;
      const [first, second] = await Promise.all([base.renderUpgrade(), owner.renderUpgrade()]);
      if (first.problems.length + base.problems.length === 0) upgrades.set(base, first);
      upgrades.set(owner, second);
    },
    { concurrency: 4 },
  );
  const replace = (owners: readonly RenderedOwner[]) => owners.map((owner) => upgrades.get(owner) ?? owner);
  return { ...cluster, before: replace(cluster.before), after: replace(cluster.after) };
}

async function compareCluster(rendered: RenderedCluster, files: SourceFiles, charts: Charts) {
  const { cluster: settled, unrendered } = settleGaps(rendered, files);
  const withHooks = addHooks(settled);
  const objects = compareObjects(withHooks);
  const doctor = objects.length === 0 ? undefined : findNewFindings(settled, objects, files);
  const cluster = { ...settled, invalid: doctor?.invalid ?? [] };
  const data = predictData(cluster);
  /** The objects with data that are lost if an owner's broken entries are removed. */
  const listLosses = ({ name }: RenderedOwner) => {
    const after = rendered.after.map((owner) =>
      owner.name === name
        ? { ...owner, omissions: owner.omissions.filter(({ isUnseen }) => isUnseen) }
        : owner,
    );
    return predictData(settleGaps({ ...rendered, after }, files).cluster)
      .filter(({ fate, object }) => fate !== "kept" && !data.some((one) => one.object === object))
      .map(({ object }) => object);
  };
  const changed = findChangedOwners(cluster);
  const old = indexOwners(cluster.before);
  const unchecked: Unrendered[] = [];
  const ofOwners = await Promise.all(
    cluster.after
      .filter(({ name }) => changed.has(name))
      .map((owner) => checkOwner(old.get(owner.name), owner, { charts, unchecked, listLosses })),
  );
  const mayHideSecrets = cluster.after.some(
    ({ name, omissions }) =>
      changed.has(name) && omissions.some(({ key, lacksValues }) => key === SECRETS_ONLY && !lacksValues),
  );
  const problems = [
    ...findRefusals(cluster),
    ...findBrokenReferences(new Deletions(cluster), mayHideSecrets),
    ...findInvalidImages(withHooks),
    ...findNewSubstitutions(cluster),
    ...findDatabaseUpgrades(cluster),
    ...findLostVariables(cluster, changed),
    ...ofOwners.flat(),
  ];
  const report: DiffReport = {
    data,
    problems: [
      ...problems,
      ...(doctor?.problems ?? []).filter(
        ({ rule, place }) => !problems.some((one) => one.rule === rule && one.place === place),
      ),
    ],
    restarts: listRestarts(cluster),
    images: listImageChanges(withHooks),
    objects,
    findings: doctor?.findings ?? [],
    unrendered: [...unrendered, ...unchecked, ...listUnknownData(cluster)],
  };
  const touched = new Set([
    ...objects.flatMap(({ object, owner }) => [object, owner]),
    ...unrendered.map(({ object }) => object),
  ]);
  const affected = [...changed].filter((name) => touched.has(name) || name.startsWith("HelmRelease "));
  return { report, cluster: { ...cluster, affected } };
}

function addHooks({ before, after }: RenderedCluster): ClusterChange {
  const partial = new Set(
    [...before, ...after].filter(({ gaps }) => gaps.length > 0).map(({ name }) => name),
  );
  const add = (owner: RenderedOwner) =>
    partial.has(owner.name) ? owner : { ...owner, objects: [...owner.objects, ...(owner.hooks ?? [])] };
  return { before: before.map(add), after: after.map(add) };
}

/** Whether an entry or a patch refers to something that is gone. */
function isLeftOver({ missing, fix }: BuildProblem): boolean {
  return missing !== undefined || fix === PATCH_FIX;
}

interface OwnerChecks {
  readonly charts: Charts;
  /** Gets the releases whose values could not all be tried. */
  readonly unchecked: Unrendered[];
  readonly listLosses: (owner: RenderedOwner) => readonly string[];
}

async function checkOwner(
  before: RenderedOwner | undefined,
  after: RenderedOwner,
  { charts, unchecked, listLosses }: OwnerChecks,
): Promise<readonly Problem[]> {
  const { name: object, manifest } = after;
  const lost = after.problems.some(isLeftOver) ? listLosses(after) : [];
  const warning = lost.length === 0 ? "" : `. Without it, the cluster deletes or abandons ${lost.join(", ")}`;
  const problems = after.problems
    .filter(({ message }) => !before?.problems.some((one) => one.message === message))
    .map((problem): Problem => {
      const { place, message, fix = "correct it; until then, nothing of it is applied" } = problem;
      return { rule: "build-fails", object, place, message, fix: isLeftOver(problem) ? fix + warning : fix };
    });
  if (before === undefined || problems.length > 0) return problems;
  const ignored = await Promise.all(
    after.releases.map(async (release): Promise<readonly Problem[]> => {
      const named = before.releases.filter(({ name }) => name === release.name);
      const base =
        named.length === 1 ? named[0] : before.releases.find(({ chart }) => chart === release.chart);
      const reason = `the new version of the chart ${release.chart} differs too much to try all values on it`;
      const onLimit = () => unchecked.push({ object, place: manifest.origin, reason, isAffected: true });
      const paths =
        base === undefined || base.key === release.key
          ? []
          : await charts.findIgnoredValues(base, release, onLimit);
      if (paths.length === 0) return [];
      return [
        {
          rule: "ignored-value",
          object,
          place: manifest.origin,
          message: `the new version of the chart ${release.chart} ignores ${paths.join(", ")}`,
          fix: "look up the new keys in the chart's values.yaml, and move or remove the values in the same commit",
        },
      ];
    }),
  );
  return ignored.flat();
}

/** Returns the values from Secrets that a chart may have put into a name or an image, except those in plain manifests. */
function listSecrets(clusters: readonly RenderedCluster[]): readonly string[] {
  const owners = clusters.flatMap(({ before, after }) => [...before, ...after]);
  const secrets = new Set(owners.flatMap(({ releases }) => releases.flatMap((release) => release.secrets)));
  if (secrets.size === 0) return [];
  const written = owners.flatMap(({ releases, objects }) => (releases.length === 0 ? objects : []));
  const plain = JSON.stringify(written.map(({ kind, name, body }) => (kind === "Secret" ? name : body)));
  return [...secrets].filter((secret) => !plain.includes(secret));
}

function hideSecrets(entry: object, secrets: readonly string[]): unknown {
  return JSON.parse(JSON.stringify(entry), (key, value: unknown) =>
    typeof value === "string" && !/^(?:fate|rule|change|place)$/.test(key)
      ? hideValues(value, secrets)
      : value,
  );
}

const MAX_FIELDS = 20;

/** The objects that differ. */
function compareObjects({ before, after }: ClusterChange): readonly ObjectChange[] {
  const [old, next] = [indexWithRoots(before), indexWithRoots(after)];
  const [oldOwners, nextOwners] = [indexOwners(before), indexOwners(after)];
  const present = [...next].flatMap(([id, found]): readonly ObjectChange[] => {
    const base = old.get(id);
    if (base === undefined)
      return (oldOwners.get(found.owner.name)?.gaps.length ?? 0) > 0 ? [] : [describe(found, "added")];
    const fields = listDifferences(normalize(base.object), normalize(found.object), "");
    const isMoved =
      base.owner.name !== found.owner.name &&
      !nextOwners.get(base.owner.name)?.objects.some((one) => identify(one) === id);
    return isMoved || fields.length > 0 ? [describe(found, isMoved ? "moved" : "changed", fields)] : [];
  });
  const removed = [...old].flatMap(([id, found]) => (next.has(id) ? [] : [describe(found, "removed")]));
  return [...removed, ...present];
}

/** A root that was applied by hand is in no owner's objects. */
function indexWithRoots(owners: readonly Owner[]) {
  const roots = owners
    .filter(({ manifest }) => manifest.name !== ASSUMED_ROOT)
    .map((owner) => ({ ...owner, objects: [owner.manifest] }));
  return indexObjects([...roots, ...owners]);
}

function describe(
  { object, owner }: { object: Manifest; owner: Owner },
  change: ObjectChange["change"],
  fields: readonly string[] = [],
): ObjectChange {
  const more = fields.length > MAX_FIELDS && { moreFields: fields.length - MAX_FIELDS };
  const subject = { object: formatObject(object), place: object.origin };
  return { ...subject, change, owner: owner.name, fields: fields.slice(0, MAX_FIELDS), ...more };
}

function normalize({ body, namespace }: Manifest): unknown {
  const { sops: _sops, metadata, ...rest } = asMapping(body);
  return { ...rest, metadata: { ...asMapping(metadata), namespace } };
}

function listDifferences(before: unknown, after: unknown, path: string): readonly string[] {
  if (isDeepStrictEqual(before ?? null, after ?? null)) return [];
  if (Array.isArray(before) && Array.isArray(after) && before.length === after.length)
    return before.flatMap((item, index) => listDifferences(item, after[index], `${path}[${index}]`));
  if (!isMapping(before) || !isMapping(after)) return [path];
  return Object.keys({ ...before, ...after }).flatMap((key) =>
    listDifferences(before[key], after[key], path === "" ? key : `${path}.${key}`),
  );
}
