import { posix } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { type ClusterChange, formatObject, indexObjects, type Owner } from "../owner.ts";
import { ASSUMED_ROOT } from "../render/tasks.ts";
import type { Manifest } from "../../../manifests/read/objects/manifest.ts";
import { getList } from "../../../spec/config-tree.ts";
import { listMovedImages } from "./images.ts";
import { findSource, isFluxObject, OwnerGraph, readText } from "./owners.ts";
import { isCustomGroup, parseGroup, type StoredCluster } from "./stored-cluster.ts";
import type { RehearsalNote } from "../documents.ts";

export interface AffectedCluster extends ClusterChange {
  readonly name: string;
  /** Names of owners. */
  readonly affected: readonly string[];
}

/** The part of a cluster that takes part in a rehearsal. */
export interface Scope {
  /** The owners that Flux reconciles. All others stay as they are in the backup. */
  readonly active: ReadonlySet<string>;
  /** The objects that differ between the trees, as KIND NAMESPACE/NAME. */
  readonly changed: ReadonlySet<string>;
  /** The namespaces whose applications are judged. */
  readonly tested: ReadonlySet<string>;
  /** Those, and the namespaces that they need. */
  readonly running: ReadonlySet<string>;
  /** The namespaces of Kubernetes and of the pod network. */
  readonly system: ReadonlySet<string>;
  readonly flux: string;
  readonly operated: StoredCluster["operated"];
  /** The namespaces of the operators that must act on the change. */
  readonly operators: readonly string[];
  /** The parts of the change that a twin cannot try. */
  readonly untested: readonly RehearsalNote[];
}

function readPath({ body }: Manifest): string {
  return posix.join("/", readText(body, "spec.path"), "/");
}

/** The cluster of the repository that shares the most folders with the backup; undefined if none shares any. */
export function selectCluster(
  clusters: readonly AffectedCluster[],
  { deployers }: StoredCluster,
): AffectedCluster | undefined {
  const paths = new Set(deployers.filter(({ kind }) => kind === "Kustomization").map(readPath));
  const count = ({ before }: AffectedCluster) =>
    before.filter(({ manifest }) => manifest.kind === "Kustomization" && paths.has(readPath(manifest)))
      .length;
  return clusters
    .map((cluster) => identifyRoot(cluster, deployers))
    .filter((cluster) => count(cluster) > 0)
    .toSorted((left, right) => count(right) - count(left))[0];
}

/** If the repository lacks the Kustomization that Flux starts from, the backup has it. */
function identifyRoot(cluster: AffectedCluster, deployers: readonly Manifest[]): AffectedCluster {
  const assumed = cluster.before.find(({ manifest }) => manifest.name === ASSUMED_ROOT);
  if (assumed === undefined) return cluster;
  const { origin } = assumed.manifest;
  const root = deployers.find(
    (one) =>
      one.kind === "Kustomization" &&
      `/${origin}`.startsWith(readPath(one)) &&
      !cluster.before.some(({ name }) => name === formatObject(one)),
  );
  if (root === undefined) return cluster;
  const name = formatObject(root);
  const replace = (owner: Owner) =>
    owner.name === assumed.name ? { ...owner, name, manifest: { ...root, origin } } : owner;
  return {
    ...cluster,
    before: cluster.before.map(replace),
    after: cluster.after.map(replace),
    affected: cluster.affected.map((one) => (one === assumed.name ? name : one)),
  };
}

/** @param extra further namespaces to run */
export function planScope(cluster: AffectedCluster, stored: StoredCluster, extra: readonly string[]): Scope {
  const { flux = "flux-system" } = stored;
  const owners = [...cluster.before, ...cluster.after];
  const affected = owners.filter(({ name }) => cluster.affected.includes(name));
  const changed = listChanged(cluster, affected);
  const tested = new Set([
    ...changed.flatMap(listNamespaces),
    ...affected.flatMap(({ release }) => release?.namespace ?? []),
    ...extra,
  ]);
  const graphs = [new OwnerGraph(cluster.before), new OwnerGraph(cluster.after)];
  const required = graphs.flatMap((graph) => graph.listRequired(affected));
  const needed = new Set([...tested, ...required.flatMap(listOwnerNamespaces)]);
  const groups = new Set([
    "*",
    // Many operators have a webhook for their own Secrets or ConfigMaps.
    ...changed.map(({ apiVersion }) => parseGroup(apiVersion)).filter((group) => group !== ""),
    ...stored.operated.filter(({ namespace }) => needed.has(namespace)).map(({ group }) => group),
  ]);
  for (const handler of stored.handlers)
    if (handler.groups.some((group) => groups.has(group))) needed.add(handler.namespace);
  // The twin's volumes need no driver.
  const running = new Set(
    [...needed].filter((one) => tested.has(one) || !["", flux, ...stored.storage].includes(one)),
  );

  const known = new Set(stored.deployers.map(formatObject));
  const newer = owners.filter(
    (owner) => !known.has(owner.name) && listOwnerNamespaces(owner).some((one) => running.has(one)),
  );
  const wanted = graphs.flatMap((graph) => graph.withAncestors([...affected, ...newer]));
  const generators = new Set(
    owners.flatMap(({ generator }) => (generator === undefined ? [] : formatObject(generator))),
  );
  const deployers = wanted.filter(
    ({ name, manifest }) =>
      cluster.affected.includes(name) || (!generators.has(name) && manifest.name !== ASSUMED_ROOT),
  );
  const skipped = deployers.flatMap((owner) => toNote(owner.name, explainSkipped(owner, owners)));
  return {
    active: new Set(
      deployers.map(({ name }) => name).filter((name) => !skipped.some(({ object }) => object === name)),
    ),
    changed: new Set([...changed.map(formatObject), ...changed.flatMap(listUnsealed), ...cluster.affected]),
    tested,
    running,
    system: new Set(["kube-system", ...stored.network]),
    flux,
    operated: stored.operated.filter(({ namespace }) => running.has(namespace)),
    operators: listOperators(changed, stored),
    untested: [
      ...skipped,
      ...listMovedImages(cluster),
      ...(tested.size + skipped.length > 0 ? [] : cluster.affected).flatMap((name) =>
        toNote(name, "it changes no application; select some with --with-namespace"),
      ),
      ...changed.flatMap((object) => toNote(formatObject(object), explainInert(object, flux))),
    ],
  };
}

function listOperators(
  changed: readonly Manifest[],
  { operated, handlers }: StoredCluster,
): readonly string[] {
  const groups = new Set(
    changed
      .map(({ apiVersion }) => parseGroup(apiVersion))
      .filter((group) => operated.some((one) => one.group === group)),
  );
  return handlers
    .filter((one) => one.groups.some((group) => groups.has(group)))
    .map(({ namespace }) => namespace);
}

/** The Secrets that a controller decrypts from an object. */
function listUnsealed({ kind, namespace, name, body }: Manifest): readonly string[] {
  const names =
    kind === "SealedSecret"
      ? [name]
      : getList(body, "spec.secretTemplates").map((one) => readText(one, "name"));
  return names.map((one) => `Secret ${namespace}/${one}`);
}

function toNote(object: string, message: string | undefined): readonly RehearsalNote[] {
  return message === undefined ? [] : [{ object, message }];
}

/** Includes objects that only get another owner, because the old one may prune them. */
function listChanged({ before, after }: ClusterChange, affected: readonly Owner[]): readonly Manifest[] {
  const [old, current] = [indexObjects(before), indexObjects(after)];
  const differing = [...old, ...current].filter(([id, { owner }]) => {
    const [one, other] = [old.get(id), current.get(id)];
    return (
      affected.includes(owner) &&
      (one?.owner.name !== other?.owner.name || !isDeepStrictEqual(one?.object.body, other?.object.body))
    );
  });
  const explained = new Set(differing.map(([, { owner }]) => owner.name));
  return [
    ...differing.map(([, { object }]) => object),
    // For example, an encrypted variable has changed.
    ...affected.filter(({ name }) => !explained.has(name)).flatMap(({ objects }) => objects),
  ];
}

function listNamespaces(object: Manifest): readonly string[] {
  if (object.kind === "Namespace") return [object.name];
  if (object.kind === "HelmRelease")
    return [readText(object.body, "spec.targetNamespace") || object.namespace];
  return object.namespace === "" || isFluxObject(object) ? [] : [object.namespace];
}

/** Where an owner may have pods. */
function listOwnerNamespaces({ manifest, objects }: Owner): readonly string[] {
  return [manifest, ...objects]
    .filter(({ apiVersion }) => apiVersion === "apps/v1" || isCustomGroup(parseGroup(apiVersion)))
    .flatMap(listNamespaces);
}

function explainSkipped({ manifest }: Owner, owners: readonly Owner[]): string | undefined {
  if (!isFluxObject(manifest) || manifest.name === ASSUMED_ROOT) return "Flux does not apply it";
  if (readText(manifest.body, "spec.kubeConfig.secretRef.name") !== "")
    return "it deploys to another cluster";
  if (manifest.kind === "HelmRelease") return undefined;
  const source = findSource(manifest);
  const isOwn = owners.some(
    (one) => one.objects.length > 0 && isDeepStrictEqual(findSource(one.manifest), source),
  );
  return isOwn ? undefined : "its source is not this repository";
}

function explainInert({ kind, namespace, name }: Manifest, flux: string): string | undefined {
  if (kind === "PersistentVolume") return "the twin replaces it with a local folder";
  if (kind === "CronJob") return "CronJobs do not run on the twin";
  if (/^(?:(?:Cluster)?ExternalSecret|OnePasswordItem|InfisicalSecret|Vault\w+Secret)$/.test(kind))
    return "the twin cannot reach its secret store";
  return kind === "FluxInstance" || (kind === "Deployment" && namespace === flux && isStoppedFlux(name))
    ? "this part of Flux does not run on the twin"
    : undefined;
}

/** castle stands in for source-controller, and the others only talk to outside servers. */
export function isStoppedFlux(name: string): boolean {
  return /^(?:(?:source|notification|image-\w+)-controller|source-watcher|flux-operator)/.test(name);
}
