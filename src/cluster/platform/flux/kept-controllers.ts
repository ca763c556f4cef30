import { Kustomizations, type Kustomization } from "../../../clients/flux/model.ts";
import type { Repository } from "../../../clients/git/repository.ts";
import type { TreeEntry } from "../../../clients/git/tree-entry.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { formatId } from "../../../clients/kubernetes/model/meta.ts";
import type { Container } from "../../../clients/kubernetes/model/pod.ts";
import { list, listIfServed } from "../../../clients/kubernetes/model/read.ts";
import { Deployments, type Deployment } from "../../../clients/kubernetes/model/workload.ts";
import { appsFolder, listTrees } from "../../../manifests/platform/app-names.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { FLUX_EXTRAS, listExtraControllers } from "../../../manifests/platform/flux-extras.ts";
import { FLUX_HELM } from "../../../manifests/platform/flux-helm.ts";
import { keptFile } from "../../../manifests/platform/flux-kept.ts";
import { generatedFolder, overridesFolder } from "../../../manifests/platform/flux-sync.ts";
import { COMPONENT_LABEL } from "../../../manifests/platform/labels.ts";
import type { GitopsSettings } from "../../../spec/castle.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { queryRunningCluster } from "../../infrastructure/cluster-access.ts";
import type { DeclaredFlux } from "./declared-flux.ts";

/** A Flux controller that the user installed, now or at the last run. */
export interface OwnController {
  readonly name: string;
  /** NAMESPACE/NAME. Undefined: it is gone, and castle's replaces it. */
  readonly deployment: string | undefined;
  /** A human-readable explanation. */
  readonly reason: string;
}

interface Controller {
  readonly name: string;
  readonly component: string;
}

/** Path → text. */
export type Files = ReadonlyMap<string, string>;

/**
 * Looks for the user's own installations of the controllers that castle would add. The cluster has none during a rebuild,
 * so the repository counts too.
 * @param entries all files of the repository
 * @param declared the user's installation of all of Flux, if castle keeps it
 */
export async function findOwnControllers(
  run: Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal">,
  repository: Pick<Repository, "contents">,
  entries: readonly TreeEntry[],
  declared?: DeclaredFlux,
): Promise<readonly OwnController[]> {
  const { gitops } = run.castle;
  if (gitops === undefined) return [];
  const generated = generatedFolder(gitops);
  const [cluster, manifests, records] = await Promise.all([
    queryRunningCluster(run, readCluster),
    readFiles(repository, entries, (path) => isUserManifest(gitops, path)),
    readFiles(repository, entries, (path) => path.endsWith(keptFile(""))),
  ]);
  const hasPath = (start: string) => entries.some(({ path }) => path.startsWith(start));
  const controllers = [
    { name: "helm-controller", component: FLUX_HELM },
    ...listExtraControllers(run.castle).map((name) => ({ name, component: FLUX_EXTRAS })),
  ];
  return controllers.flatMap(({ name, component }) => {
    const folder = `${generated}/${component}`;
    const recorded = records.get(`${folder}/${keptFile(name)}`)?.trim();
    const inGit = declared?.controllers.includes(name)
      ? keep(name, `${declared.place} installs it`)
      : findInFiles(name, manifests);
    if (cluster !== undefined) {
      const gone = {
        name,
        deployment: undefined,
        reason: "no other installation found in the cluster or in Git",
      };
      return findInCluster({ name, component }, cluster) ?? inGit ?? (recorded === undefined ? [] : gone);
    }
    if (recorded !== undefined) return keep(name, `an earlier run found ${recorded}`, recorded);
    const isAdded = hasPath(`${generated}/`) && !hasPath(`${folder}/${name}.yaml`);
    return inGit ?? (isAdded ? keep(name, "if you have one; the next castle up checks the cluster") : []);
  });
}

function keep(name: string, reason: string, deployment = `${FLUX_NAMESPACE}/${name}`): OwnController {
  return { name, deployment, reason };
}

interface Cluster {
  readonly deployments: readonly Deployment[];
  readonly kustomizations: readonly Kustomization[];
}

/** Undefined: the cluster has no Flux yet. */
async function readCluster(api: KubernetesApi, signal: AbortSignal): Promise<Cluster | undefined> {
  const [deployments, kustomizations] = await Promise.all([
    list(api, Deployments, { signal }),
    listIfServed(api, Kustomizations, { signal }),
  ]);
  return kustomizations && { deployments, kustomizations };
}

function findInCluster({ name, component }: Controller, cluster: Cluster): OwnController | undefined {
  // While two Kustomizations apply one Deployment, its labels name only the last one.
  const id = `${FLUX_NAMESPACE}_${name}_apps_Deployment`;
  const owner = cluster.kustomizations.find(
    ({ metadata, status }) =>
      metadata.name !== component && status.inventory.entries.some((entry) => entry.id === id),
  );
  if (owner !== undefined) return keep(name, `the Kustomization ${formatId(owner)} applies it`);
  const others = cluster.deployments.filter(({ metadata }) => metadata.labels[COMPONENT_LABEL] !== component);
  const found =
    others.find((one) => formatId(one) === `${FLUX_NAMESPACE}/${name}`) ??
    others.find(({ spec }) => spec.template.spec.containers.some((one) => servesCluster(one, name)));
  if (found === undefined) return undefined;
  return keep(name, `the Deployment ${formatId(found)} is not managed by castle`, formatId(found));
}

/** A shard, or a controller for one namespace, does not replace castle's. */
export function servesCluster({ image, args }: Container, name: string): boolean {
  const isLimited = args.some((arg) => /^--watch-(?:all-namespaces=false|label-selector=[^!])/.test(arg));
  return !isLimited && new RegExp(`flux.*[/-]${name}(?:[:@]|$)`).test(image);
}

/** The overrides of the controllers' own components only patch castle's. */
function isUserManifest(gitops: GitopsSettings, path: string): boolean {
  const isIn = (folder: string) => path.startsWith(`${folder}/`);
  const overrides = overridesFolder(gitops);
  return (
    /\.ya?ml$/.test(path) &&
    [overrides, appsFolder(gitops), ...listTrees(gitops)].some(isIn) &&
    ![generatedFolder(gitops), `${overrides}/${FLUX_HELM}`, `${overrides}/${FLUX_EXTRAS}`].some(isIn)
  );
}

export async function readFiles(
  repository: Pick<Repository, "contents">,
  all: readonly TreeEntry[],
  isWanted: (path: string) => boolean,
): Promise<Files> {
  const entries = all.filter(({ path }) => isWanted(path));
  const contents = await repository.contents(entries.map(({ id }) => id));
  return new Map(entries.map(({ path, id }) => [path, contents.get(id)?.toString("utf8") ?? ""]));
}

/**
 * Finds the controller's image, or upstream's manifests as a remote resource, outside of comments. A complete Flux from
 * `flux bootstrap` does not count: it is kept or replaced as a whole, because its controllers must be from the same release.
 */
function findInFiles(name: string, files: Files): OwnController | undefined {
  const image = String.raw`(?:- )?image: \S*fluxcd/${name}\b`;
  const remote = String.raw`- \S*github\.com/fluxcd/(?:${name}/|flux2/+manifests/bases/${name})`;
  const pattern = new RegExp(`^ *(?:${image}|${remote})`, "m");
  const [path] =
    [...files].find(([, text]) => pattern.test(text) && !text.includes("fluxcd/source-controller:")) ?? [];
  return path === undefined ? undefined : keep(name, `${path} installs it`);
}
