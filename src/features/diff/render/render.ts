import { isDeepStrictEqual } from "node:util";
import pMap from "p-map";
import type { YamlFile } from "../../../manifests/read/objects/yaml-documents.ts";
import { isFluxApp } from "../../../manifests/read/repository/flux.ts";
import { findRoots } from "../../../manifests/read/repository/roots.ts";
import { SourceFiles } from "../../../manifests/read/repository/source-files.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { indexObjects } from "../owner.ts";
import { Builder, type RenderTools } from "./builder.ts";
import { findClusters } from "./clusters.ts";
import { Entry, type Shared } from "./entry.ts";
import { findChangedOwners, type RenderedCluster, type RenderedOwner } from "./rendered.ts";
import { toProvided } from "./variable-sources.ts";
import { readEntries } from "../rules/fields.ts";
import { HASH } from "../rules/restarts.ts";
import { ASSUMED_ROOT } from "./tasks.ts";

export interface TreePair {
  /** The absolute root of each tree. */
  readonly before: string;
  readonly after: string;
  /** Relative paths of the files that differ. */
  readonly changed: readonly string[];
  /** Each call goes back to the next commit of the base's history that has other paths, or another version of an input. */
  readonly readEarlier?: (
    isInput: (path: string) => boolean,
  ) => Promise<{ commit: string; before: string; changed: readonly string[] } | undefined>;
}

interface RenderOptions {
  /** Shared between calls, so that each text is parsed once. */
  readonly parsed?: Map<string, YamlFile>;
  /** All other owners stay drafts. */
  readonly isWanted?: (owner: RenderedOwner) => boolean;
}

/** Variables that define each other never settle. */
const MAX_PASSES = 20;

export interface RenderedTrees {
  readonly clusters: readonly RenderedCluster[];
  readonly sources: readonly [SourceFiles, SourceFiles];
}

/**
 * Renders both trees. Every owner starts as a draft. Those that differ between the trees, and those that the difference
 * can reach, are then rendered with the real programs, until nothing more differs.
 */
export async function renderTrees(
  { before, after, changed }: TreePair,
  tools: RenderTools,
  { parsed = new Map(), isWanted = () => true }: RenderOptions = {},
): Promise<RenderedTrees> {
  const open = (root: string) => new SourceFiles(".", root, { parsed });
  const sources = [open(before), open(after)] as const;
  const builders = sources.map((files) => new Builder(files, changed, tools));
  const here = builders.flatMap(({ apps }) =>
    [...apps.here].filter(([, certainty]) => certainty === "certain"),
  );
  const shared: Shared = {
    needed: new Set(),
    managed: new Set(),
    here: new Set(here.map(([source]) => source)),
  };
  const [old = [], next = []] = await Promise.all(builders.map((builder) => renderEntries(builder, shared)));
  for (let pass = 0; pass < MAX_PASSES; pass += 1) {
    const clusters = findClusters(old, next);
    for (const name of clusters.flatMap((one) => listNeeded(one, isWanted))) shared.needed.add(name);
    const results = await Promise.all(
      [old, next].map((entries) => pMap(entries, (entry) => entry.render(), { concurrency: 2 })),
    );
    if (!results.flat().includes(true)) return { clusters, sources };
  }
  throw new CastleError("command/usage", {
    message: "The repository renders differently every time, because its variables depend on themselves",
    hint: "set kustomize.toolkit.fluxcd.io/substitute: disabled on the ConfigMap that defines them",
  });
}

/** A root that another root deploys belongs to that one's cluster. */
async function renderEntries(builder: Builder, shared: Shared): Promise<readonly Entry[]> {
  const groups = findRoots(builder.apps.folders, builder.apps.nested);
  const instances = groups.filter((roots) =>
    roots.some(({ object, isLeftOver }) => !isLeftOver && object.body["kind"] === "FluxInstance"),
  );
  let entries: readonly Entry[] = [];
  for (const roots of new Set([...instances, ...groups])) {
    const entry = new Entry(roots, builder, shared);
    if (entries.some((other) => entry.isDeployedBy(other))) continue;
    // Beside a root that is certain, a Kustomization that nothing applies is disabled or archived.
    const isUnused = entry.isLeftOver && roots.every(({ object }) => isFluxApp(object));
    if (
      isUnused &&
      entries.some((other) => !other.isLeftOver && other.owners[0]?.manifest.name !== ASSUMED_ROOT)
    )
      continue;
    await entry.render();
    // A FluxInstance is often written twice: for the first installation, and for Flux itself.
    if (instances.includes(roots) && entries.some(({ owners }) => owners[0]?.key === entry.owners[0]?.key))
      continue;
    entries = [...entries.filter((other) => !other.isDeployedBy(entry)), entry];
  }
  return entries;
}

function listNeeded(
  cluster: RenderedCluster,
  isWanted: (owner: RenderedOwner) => boolean,
): readonly string[] {
  const changed = findChangedOwners(cluster);
  const after = indexObjects(cluster.after);
  const namespaces = new Set<string>();
  const mentioned = new Set<string>();
  let isAllNeeded = false;
  for (const [id, { object, owner }] of indexObjects(
    cluster.before.filter(({ name }) => changed.has(name)),
  )) {
    const { kind, name, namespace, body } = object;
    const next = after.get(id);
    const isAtRisk = !cluster.after.some(
      (one) =>
        one.name === owner.name &&
        isSameInstallation(one, owner) &&
        one.objects.some((kept) => kept.kind === kind && kept.name === name),
    );
    if (!isAtRisk && isDeepStrictEqual(body, next?.object.body)) continue;
    if (/^(?:CustomResourceDefinition|PriorityClass|RuntimeClass)$/.test(kind)) isAllNeeded ||= isAtRisk;
    else if (kind === "Namespace" && isAtRisk) namespaces.add(name);
    else if (/^(?:PersistentVolumeClaim|ServiceAccount)$/.test(kind) && isAtRisk) namespaces.add(namespace);
    else if (kind === "ConfigMap" || kind === "Secret") mentioned.add(JSON.stringify(name));
    // A chart can require a Secret or ConfigMap by a name that its values do not show.
    const provided = toProvided(object);
    if (!/^(?:ConfigMap|Secret)$/.test(provided.kind) || HASH.test(name)) continue;
    const entries = readEntries(next?.object ?? object);
    const losesKey = Object.keys(readEntries(object)).some((key) => !(key in entries));
    if (isAtRisk || losesKey || provided !== object) namespaces.add(namespace);
  }
  return [...cluster.before, ...cluster.after]
    .filter(isWanted)
    .flatMap(({ name, manifest, releases, parents }) => {
      const isReached =
        releases.length > 0 &&
        (isAllNeeded ||
          releases.some(({ namespace }) => namespaces.has(namespace)) ||
          [...mentioned].some((one) => JSON.stringify(manifest.body).includes(one)));
      if (!changed.has(name) && !isReached) return [];
      // A draft of its parent may have patched a release only approximately.
      return manifest.kind === "HelmRelease" ? [name, ...parents.slice(-1)] : [name];
    });
}

function isSameInstallation(...owners: readonly RenderedOwner[]): boolean {
  const keys = owners.map(({ parents, release }) =>
    [...parents, release?.name, release?.namespace, release?.storageNamespace, release?.chartName].join(),
  );
  return new Set(keys).size === 1;
}
