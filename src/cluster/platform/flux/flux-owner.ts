import { isDeepStrictEqual } from "node:util";
import { normalizeAddress } from "../../../clients/git/address.ts";
import { flux } from "../../../manifests/platform/flux.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { TreeEntry } from "../../../clients/git/tree-entry.ts";
import { formatId } from "../../../clients/kubernetes/model/meta.ts";
import type { Deployment } from "../../../clients/kubernetes/model/workload.ts";
import { APPS, listTrees } from "../../../manifests/platform/app-names.ts";
import { TREES_FILE } from "../../../manifests/platform/apps.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { listExtraControllers } from "../../../manifests/platform/flux-extras.ts";
import { KEPT_FLUX_FILE } from "../../../manifests/platform/flux-kept.ts";
import { generatedFolder, KEPT_SYNC_NAME, SYNC_NAME } from "../../../manifests/platform/flux-sync.ts";
import type { KeptFlux } from "../../../manifests/platform/platform-context.ts";
import { type Castle, type GitopsSettings, OPTIONAL_CONTROLLERS } from "../../../spec/castle.ts";
import { minorOf } from "../../../spec/versions.ts";
import { parseJson } from "../../../support/json.ts";
import { isCastles } from "./foreign-flux.ts";
import { readFiles } from "./kept-controllers.ts";
import type { RunningFlux } from "./running-flux.ts";
import { type DeclaredFlux, findDeclaredFlux, normalizeFolder } from "./declared-flux.ts";
import type { Repository } from "../../../clients/git/repository.ts";
import { keptFluxShape } from "../../../formats/cluster/kept-flux.ts";

/** Who installs and updates Flux. With "takeover", castle replaces an installation that nothing else maintains. */
export type FluxOwner =
  | { readonly kind: "castle" }
  | { readonly kind: "takeover"; readonly isSuspended: boolean }
  | {
      readonly kind: "user";
      readonly kept: KeptFlux;
      readonly declared: DeclaredFlux | undefined;
      readonly reason: string;
      /** `gitops.components` has source-watcher, whose artifacts the running kustomize-controller rejects. */
      readonly lacksGate: boolean;
    };

export interface FluxFacts {
  readonly gitops: GitopsSettings;
  /** As Flux reaches the repository. */
  readonly url: string;
  /** All files of the repository. */
  readonly paths: readonly string[];
  /** Undefined: the cluster is new, or does not respond. */
  readonly running: RunningFlux | undefined;
  readonly declared: DeclaredFlux | undefined;
  /** The decision of an earlier run. */
  readonly recorded: KeptFlux | undefined;
  /** Whether castle's own Flux already applies the tree with that declaration. */
  readonly isTreeApplied: boolean;
}

/** Minor versions of kustomize-controller: for readyExpr, and the first without stored beta versions. */
const OLDEST_KEPT = 7;
const OLDEST_REPLACED = 8;

/** Reads the repository, and does not change it. @throws CastleError gitops/foreign-flux */
export async function findFluxOwner(
  castle: Castle,
  repository: Pick<Repository, "contents">,
  { entries, url, running }: Pick<FluxFacts, "url" | "running"> & { readonly entries: readonly TreeEntry[] },
): Promise<FluxOwner> {
  const { gitops } = castle;
  if (gitops === undefined) return { kind: "castle" };
  const record = `${generatedFolder(gitops)}/${KEPT_SYNC_NAME}/${KEPT_FLUX_FILE}`;
  const applied = `${generatedFolder(gitops)}/${APPS}/${TREES_FILE}`;
  const isInTree = (path: string) => listTrees(gitops).some((tree) => isInside(path, tree));
  const [trees, generated] = await Promise.all([
    readFiles(repository, entries, (path) => /\.ya?ml$/.test(path) && isInTree(path)),
    readFiles(repository, entries, (path) => path === record || path === applied),
  ]);
  const declared = findDeclaredFlux(castle, trees);
  return chooseFluxOwner({
    gitops,
    url,
    paths: entries.map(({ path }) => path),
    running,
    declared,
    recorded: keptFluxShape.safeParse(parseJson(generated.get(record) ?? "")).data,
    isTreeApplied: generated.get(applied)?.includes(`./${declared?.tree}\n`) === true,
  });
}

/** @throws CastleError gitops/foreign-flux */
export function chooseFluxOwner(facts: FluxFacts): FluxOwner {
  const { running, declared, recorded } = facts;
  if (running?.kustomizations.some(({ metadata }) => metadata.name === KEPT_SYNC_NAME))
    return keep(facts, "castle does not install or update it");
  if (running?.root !== undefined && isCastles(running.root.metadata)) {
    if (declared === undefined || !isNewInstaller(facts)) return { kind: "castle" };
    throw refuse(
      `${declared.place} installs Flux, but this cluster runs castle's: two owners would manage its controllers`,
      `remove that installation from ${declared.place}: castle leaves Flux to it only in a new cluster`,
    );
  }
  if (recorded !== undefined) return keep(facts, "as an earlier run found");
  const isForeign = running?.controller !== undefined && !isCastles(running.controller.metadata);
  if (running !== undefined && (isForeign || running.root !== undefined || running.instances.length > 0)) {
    const reason = findReasonToKeep(facts, running);
    const isSuspended = running.root?.spec.suspend === true;
    return reason === undefined ? { kind: "takeover", isSuspended } : keep(facts, reason);
  }
  return chooseWithoutFlux(facts);
}

/** The cluster has no Flux yet, or does not respond. */
function chooseWithoutFlux(facts: FluxFacts): FluxOwner {
  const { gitops, paths, declared } = facts;
  const isEstablished = paths.some((path) => isInside(path, `${generatedFolder(gitops)}/${SYNC_NAME}`));
  const isReplaced = declared?.isPlain && (readMinor(declared.image) ?? OLDEST_KEPT) < OLDEST_KEPT;
  if (declared === undefined || isReplaced || (isEstablished && !isNewInstaller(facts)))
    return { kind: "castle" };
  return keep(facts, `${declared.place} installs it`);
}

/** castle's Kustomization for a tree leaves out Flux's plain manifests, but cannot stop an operator or Helm. */
function isNewInstaller({ declared, isTreeApplied }: FluxFacts): boolean {
  return declared?.isPlain === false && !isTreeApplied;
}

/** Settings of a root that castle's Kustomization for the tree replaces without changing its objects. */
const REPLACEABLE = {
  root: /^(?:interval|retryInterval|timeout|path|prune|force|wait|suspend|sourceRef|deletionPolicy)$/,
  source: /^(?:interval|timeout|url|ref|secretRef)$/,
};
/** Those of `flux install`, and limits. Any other may restrict or change what is applied, as `--no-cross-namespace-refs` does. */
const REPLACEABLE_FLAG =
  /^--(?:watch-all-namespaces(?:=true)?$|log-|enable-leader-election|events-addr|storage-|concurrent|requeue-dependency|kube-api-)/;

/** A setting that castle's controllers or its Kustomization for the tree would drop. */
function findOwnSetting({ settings, deployments }: RunningFlux): string | undefined {
  const [setting] = (["root", "source"] as const).flatMap((one) =>
    Object.keys(settings[one]).filter((key) => !REPLACEABLE[one].test(key)),
  );
  if (setting !== undefined) return `its flux-system sets ${setting}`;
  if (settings.root["prune"] === false) return "its flux-system does not prune";
  return deployments
    .filter((one) => /^flux-system\/(?:source|kustomize)-controller$/.test(formatId(one)))
    .flatMap(({ metadata, spec }) =>
      (spec.template.spec.containers[0]?.args ?? [])
        .filter((arg) => arg.startsWith("--") && !REPLACEABLE_FLAG.test(arg))
        .map((arg) => `its ${metadata.name} runs with ${arg.replace(/=.*/s, "")}`),
    )[0];
}

/** Undefined: castle's Flux can replace the running one, and nothing is lost. */
function findReasonToKeep(facts: FluxFacts, running: RunningFlux): string | undefined {
  const { gitops, declared } = facts;
  const { controller, root, settings, deployments } = running;
  if (declared !== undefined) return `${declared.place} installs it`;
  if (running.instances.length > 0) return "a FluxInstance installs it";
  if (controller === undefined || isMaintained(controller, running)) return "another tool installs it";
  if (root === undefined || !listTrees(gitops).includes(normalizeFolder(root.spec.path)))
    return "gitops.apps does not list the path of its Kustomization flux-system";
  const { kind, name } = root.spec.sourceRef ?? {};
  const isSameSource =
    `${kind}/${name}` === `GitRepository/${SYNC_NAME}` &&
    isSameRepository(facts) &&
    isDeepStrictEqual(settings.source["ref"], { branch: gitops.branch });
  if (!isSameSource) return "it follows another repository or branch";
  const setting = findOwnSetting(running);
  if (setting !== undefined) return setting;
  const minor = readMinor(controller.spec.template.spec.containers[0]?.image) ?? 0;
  if (minor < OLDEST_REPLACED || minor > minorOf(flux.images.kustomizeController.tag))
    return "its version is too far from castle's";
  const unlisted = OPTIONAL_CONTROLLERS.find(
    (one) =>
      deployments.some(({ metadata }) => metadata.name === one) &&
      !listExtraControllers({ gitops }).includes(one),
  );
  return unlisted && `gitops.components does not list its ${unlisted}`;
}

function isSameRepository({ running, url }: FluxFacts): boolean {
  return normalizeAddress(String(running?.settings.source["url"])) === normalizeAddress(url);
}

function isMaintained({ metadata }: Deployment, { kustomizations }: RunningFlux): boolean {
  const id = `${metadata.namespace}_${metadata.name}_apps_Deployment`;
  const marks = Object.keys({ ...metadata.labels, ...metadata.annotations });
  return (
    metadata.namespace !== FLUX_NAMESPACE ||
    marks.some((mark) => /^(?:meta\.helm\.sh|argocd\.argoproj\.io)\//.test(mark)) ||
    kustomizations.some(({ status }) => status.inventory.entries.some((entry) => entry.id === id))
  );
}

function keep(facts: FluxFacts, reason: string): FluxOwner {
  const { gitops, paths, running, declared, recorded } = facts;
  const own = (running?.kustomizations ?? []).filter(
    ({ spec, metadata }) => !isCastles(metadata) && spec.sourceRef?.name !== APPS,
  );
  const applied = [declared?.tree, declared?.root, ...own.map(({ spec }) => normalizeFolder(spec.path))];
  const trees = listTrees(gitops).filter((tree) => [...applied, ...(recorded?.trees ?? [])].includes(tree));
  const root = [
    isSameRepository(facts) && running?.root ? normalizeFolder(running.root.spec.path) : undefined,
    declared?.root,
    recorded?.root,
    ...trees,
  ].find((folder) => folder !== undefined && paths.some((path) => isInside(path, folder)));
  assertCompatible(facts, root);
  const kept = { trees, root: trees.length === 0 ? undefined : root };
  return { kind: "user", kept, declared, reason, lacksGate: lacksArtifactGate(facts) };
}

function lacksArtifactGate({ gitops, running }: FluxFacts): boolean {
  const args = running?.controller?.spec.template.spec.containers[0]?.args;
  const hasGate = args?.some((arg) => arg.includes("ExternalArtifact=true")) ?? true;
  return !hasGate && gitops.components?.includes("source-watcher") === true;
}

function assertCompatible({ gitops, paths, running }: FluxFacts, root: string | undefined): void {
  const { image, args = [] } = running?.controller?.spec.template.spec.containers[0] ?? {};
  if ((readMinor(image) ?? OLDEST_KEPT) < OLDEST_KEPT) {
    throw refuse(
      `Your Flux runs ${image}, but castle's platform needs Flux 2.${OLDEST_KEPT} or later`,
      "upgrade Flux first (flux migrate, then flux bootstrap or flux install), or remove gitops from castle.yaml",
    );
  }
  if (args.some((arg) => arg.startsWith("--default-service-account="))) {
    throw refuse(
      "Your Flux runs with --default-service-account, so it may not install castle's platform",
      "remove gitops from castle.yaml, and list what starts your Flux in bootstrap",
    );
  }
  if (root === undefined || !isInside(generatedFolder(gitops), root)) return;
  if (paths.includes(normalizeFolder(`${root}/kustomization.yaml`))) return;
  throw refuse(
    `Your Flux applies every file in ${root}, which would include castle's folder ${generatedFolder(gitops)}`,
    `set gitops.path to a folder outside ${root}, or add a kustomization.yaml there that lists your own files`,
  );
}

function refuse(problem: string, hint: string): CastleError {
  return new CastleError("gitops/foreign-flux", { message: `${problem}. Flux was not changed`, hint });
}

function isInside(path: string, folder: string): boolean {
  return folder === "." || path.startsWith(`${folder}/`);
}

/** Of a controller's tag; 0 before v1. Undefined: the image has no such tag. */
function readMinor(image = ""): number | undefined {
  const [, major, minor] = /:v(\d+)\.(\d+)\./.exec(image) ?? [];
  return minor === undefined ? undefined : Number(major) === 0 ? 0 : Number(minor);
}
