import { posix } from "node:path";
import pMap from "p-map";
import { CastleError } from "../../support/errors/castle-error.ts";
import type { ClusterObjects } from "../../cluster/platform/apps/cluster-objects.ts";
import { type Deployer, isDeployedBy } from "../../clients/flux/model.ts";
import { CustomResourceDefinitions, Namespaces } from "../../clients/kubernetes/model/core.ts";
import { isTerminating, type Metadata, objectShape, text } from "../../clients/kubernetes/model/meta.ts";
import { type Api, find, list, listIfServed, listMetadata } from "../../clients/kubernetes/model/read.ts";
import { PersistentVolumeClaims, PersistentVolumes } from "../../clients/kubernetes/model/storage.ts";
import { REMOVAL_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import type { AppRun } from "./app-run.ts";
import { assertNotSuspended } from "./flux.ts";
import { findOwned } from "./ownership.ts";

export const PRUNE = "kustomize.toolkit.fluxcd.io/prune";

/** The objects that are deleted with an application's folder. */
export interface Removal {
  /** The folder's Kustomization first. */
  readonly deployers: readonly Deployer[];
  readonly namespaces: readonly string[];
  /** The claims. `kept`: the data stays, because the volume's reclaim policy is Retain. */
  readonly volumes: readonly {
    readonly namespace: string;
    readonly name: string;
    readonly size: string;
    readonly kept: boolean;
  }[];
}

/** @throws CastleError app/taken if another application would be deleted too, app/not-enabled */
export async function planRemoval(
  { api, name, signal }: Pick<AppRun, "name" | "signal"> & { readonly api: Api },
  objects: ClusterObjects,
): Promise<Removal> {
  const { deployers, isOwn } = findOwned(objects, name);
  for (const one of deployers) assertNotSuspended(one);
  const [allNamespaces, claims, volumes] = await Promise.all([
    list(api, Namespaces, { signal }),
    list(api, PersistentVolumeClaims, { signal }),
    list(api, PersistentVolumes, { signal }),
  ]);
  const isPruned = findOwned(objects, name, prunesObjects).isOwn;
  const goes = (object: { metadata: Metadata }) => isPruned(object) && !isProtected(object.metadata);
  const namespaces = allNamespaces
    .filter((one) => goes(one) || one.metadata.annotations[REMOVAL_ANNOTATION] === name)
    .map(({ metadata }) => metadata.name);
  const active = [...objects.kustomizations, ...objects.releases].filter((one) => !isTerminating(one));
  for (const object of [...active, ...objects.workloads, ...claims]) {
    const { metadata } = object;
    if (!namespaces.includes(metadata.namespace) || isOwn(object)) continue;
    const owner = active.find((one) => isDeployedBy(metadata, one));
    if (owner === undefined) continue;
    throw new CastleError("app/taken", {
      message: `Removing ${name} would delete the namespace ${metadata.namespace}, where the ${owner.kind} ${owner.metadata.name} manages ${metadata.name}`,
      hint: `remove that first, or keep the namespace: add the annotation ${PRUNE}: disabled to its manifest and push`,
    });
  }
  const other = (await listInstances(api, goes, signal)).find(
    (one) => !isOwn(one) && !namespaces.includes(one.metadata.namespace),
  );
  if (other !== undefined) {
    const { kind, metadata } = other;
    throw new CastleError("app/taken", {
      message: `Removing ${name} would delete the definition of ${kind}, and with it the ${kind} ${posix.join(metadata.namespace, metadata.name)}`,
      hint: `remove these first: castle kubectl -- get ${kind.toLowerCase()} -A`,
    });
  }
  const retained = volumes.filter(({ spec }) => spec.persistentVolumeReclaimPolicy === "Retain");
  return {
    deployers,
    namespaces,
    volumes: claims
      .filter((claim) => namespaces.includes(claim.metadata.namespace) || goes(claim))
      .map(({ metadata: { namespace, name }, spec }) => ({
        namespace,
        name,
        size: spec.resources.requests.storage,
        kept: retained.some(({ metadata }) => metadata.name === spec.volumeName),
      })),
  };
}

const instanceShape = objectShape.extend({ kind: text });

/** The objects that Kubernetes deletes with their definitions, except those that a controller created. */
async function listInstances(
  api: Api,
  goes: (object: { metadata: Metadata }) => boolean,
  signal: AppRun["signal"],
) {
  // The schemas of all definitions can be tens of megabytes.
  const all = await listMetadata(api, CustomResourceDefinitions, { signal });
  const definitions = all.filter(goes).filter(
    // Helm never deletes those of a chart's crds folder, and does not annotate them.
    ({ metadata: { labels, annotations } }) =>
      !("helm.toolkit.fluxcd.io/name" in labels) || "meta.helm.sh/release-name" in annotations,
  );
  const lists = await pMap(
    definitions,
    async ({ metadata }) => {
      const definition = await find(api, CustomResourceDefinitions, { name: metadata.name, signal });
      if (definition === undefined) return [];
      const { group, names, versions } = definition.spec;
      const apiVersion = `${group}/${versions.find(({ storage }) => storage)?.name}`;
      const kind = { apiVersion, kind: "", plural: names.plural, namespaced: false, shape: instanceShape };
      return (await listIfServed(api, kind, { signal })) ?? [];
    },
    { concurrency: 4 },
  );
  return lists.flat().filter(({ metadata }) => metadata.ownerReferences.length === 0);
}

function isProtected({ labels, annotations }: Metadata): boolean {
  const marks = { ...labels, ...annotations };
  return (
    [PRUNE, "kustomize.toolkit.fluxcd.io/reconcile"].some(
      (key) => marks[key]?.toLowerCase() === "disabled",
    ) ||
    marks["kustomize.toolkit.fluxcd.io/ssa"]?.toLowerCase() === "ignore" ||
    (marks["helm.sh/resource-policy"] === "keep" && "helm.toolkit.fluxcd.io/name" in marks)
  );
}

function prunesObjects({ metadata, spec: { prune, deletionPolicy } }: Deployer): boolean {
  return !isProtected(metadata) && (deletionPolicy === "MirrorPrune" ? prune : deletionPolicy !== "Orphan");
}

/** Completes "This will". */
export function describeRemoval(
  folder: string,
  { namespaces, volumes }: Pick<Removal, "namespaces" | "volumes">,
): string {
  const objects =
    namespaces.length === 0 ? "what it deploys" : `everything in the namespace ${namespaces.join(", ")}`;
  const claims = volumes.map(
    ({ namespace, name, size, kept }) =>
      `${namespace}/${name} (${size}, ${kept ? "its data is retained" : "its data is lost"})`,
  );
  const data =
    claims.length === 0
      ? " (no volumes)"
      : `, including the ${claims.length === 1 ? "volume" : "volumes"} ${claims.join(", ")}`;
  return `remove ${folder} from Git and delete ${objects}${data}`;
}
