import { posix } from "node:path";
import { type FluxObject, isDeployedBy } from "../../../clients/flux/model.ts";
import { hasLastRunSucceeded } from "../../../clients/flux/readiness.ts";
import { findCondition, isTerminating } from "../../../clients/kubernetes/model/meta.ts";
import { objectName } from "../../../clients/kubernetes/object.ts";
import { APPS, appsFolder } from "../../../manifests/platform/app-names.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { generatedFolder, overridesFolder } from "../../../manifests/platform/flux-sync.ts";
import type { GitopsSettings } from "../../../spec/castle.ts";
import { APP_ANNOTATION } from "../../../formats/kubernetes-keys.ts";

/** What a push changes for one GitRepository. */
export interface Push {
  /** From the root of the repository; undefined: unknown. */
  readonly paths: readonly string[] | undefined;
  /** Flux has already fetched it. Then the paths are those of the last commit. */
  readonly isFetched: boolean;
}

interface Facts {
  readonly gitops: GitopsSettings;
  readonly components: readonly string[];
  /** Flux's objects at the start of the command. */
  readonly before: readonly FluxObject[];
  /** By the name of each GitRepository that follows the cluster's branch. */
  readonly pushes: ReadonlyMap<string, Push>;
  /** The files in PATH/apps after the push. */
  readonly files: readonly string[];
}

/** Decides which applications a push affects. It may create Kustomizations, so the results depend on the current objects. */
export class AppChanges {
  readonly #facts: Facts;
  /** PATH/apps/, if the cluster deploys its folders. */
  readonly #root: string | undefined;

  constructor(facts: Facts) {
    this.#facts = facts;
    this.#root = facts.before.some(isFolderRelease) ? `${appsFolder(facts.gitops)}/` : undefined;
  }

  /** The folders that belong to applications, each with a trailing slash. */
  listFolders(): readonly string[] {
    const paths = this.#listApps(this.#facts.before).map(getFolder);
    return [this.#root ?? "", ...paths].filter((path) => path !== "");
  }

  /** The GitRepositories whose applications the push affects. */
  listSources(): readonly string[] {
    const { before } = this.#facts;
    const sources = this.listKustomizations(before).flatMap(({ spec }) => spec.sourceRef?.name ?? []);
    return [...new Set([...sources, ...(this.changesFolders(before) ? [APPS] : [])])];
  }

  /** Whether Flux has yet to fetch a change of an application. */
  hasUnfetched(): boolean {
    return this.listSources().some((name) => this.#facts.pushes.get(name)?.isFetched === false);
  }

  /** Whether a folder's Kustomization may still have to be created or deleted. */
  changesFolders(objects: readonly FluxObject[]): boolean {
    const [root, push] = [this.#root, this.#facts.pushes.get(APPS)];
    if (root === undefined || push === undefined) return false;
    if (push.paths === undefined) return true;
    const names = push.paths.flatMap((path) =>
      path.startsWith(root) ? [path.slice(root.length).split("/")] : [],
    );
    return names.some(([folder, file]) => {
      if (file === undefined) return !push.isFetched;
      const isDeployed = objects.some(
        (one) => one.metadata.annotations[APP_ANNOTATION] === folder && !isTerminating(one),
      );
      return isDeployed !== this.#facts.files.some((path) => path.startsWith(`${root}${folder}/`));
    });
  }

  /** Those whose files were changed, and the working ones that may include a changed file from elsewhere. */
  listKustomizations(objects: readonly FluxObject[]): readonly FluxObject[] {
    const folders = this.#listApps([...this.#facts.before, ...objects]).map(getFolder);
    return this.#listApps(objects).filter((app) => {
      if (app.spec.suspend) return false;
      if (this.#isTouched(app, folders) || this.#findUnchanged(app) === undefined) return true;
      const push = this.#findPush(app);
      if (push?.isFetched !== false || this.#wasBroken(app)) return false;
      const isShared = (path: string) =>
        this.#findOwner(path, folders) === undefined &&
        (app.spec.sourceRef?.name === APPS || this.#root === undefined || !path.startsWith(this.#root));
      return push.paths?.some(isShared) ?? true;
    });
  }

  /** The HelmReleases of an affected Kustomization that the push may have changed. */
  listReleases(app: FluxObject, objects: readonly FluxObject[]): readonly FluxObject[] {
    const isTouched = this.#isTouched(app, []);
    const isFolder = APP_ANNOTATION in app.metadata.annotations;
    return objects.filter(
      (one) =>
        one.kind === "HelmRelease" &&
        !one.spec.suspend &&
        isDeployedBy(one.metadata, app) &&
        (this.#findUnchanged(one) === undefined || (isTouched && (isFolder || !this.#wasBroken(one)))),
    );
  }

  /** The affected Kustomizations that no longer exist. */
  listRemoved(objects: readonly FluxObject[]): readonly FluxObject[] {
    const present = new Set(objects.map(objectName));
    return this.#listApps(this.#facts.before).filter((app) => !present.has(objectName(app)));
  }

  #listApps(objects: readonly FluxObject[]): readonly FluxObject[] {
    return objects.filter(
      (one) =>
        one.kind === "Kustomization" &&
        this.#findPush(one) !== undefined &&
        !(one.metadata.namespace === FLUX_NAMESPACE && this.#facts.components.includes(one.metadata.name)),
    );
  }

  #findPush({ metadata, spec: { sourceRef } }: FluxObject): Push | undefined {
    const isOwn =
      sourceRef?.kind === "GitRepository" && (sourceRef.namespace ?? metadata.namespace) === FLUX_NAMESPACE;
    return isOwn ? this.#facts.pushes.get(sourceRef.name) : undefined;
  }

  #isTouched(app: FluxObject, folders: readonly string[]): boolean {
    const own = getFolder(app);
    const paths = this.#findPush(app)?.paths ?? [];
    return paths.some((path) => path.startsWith(own) && this.#findOwner(path, [own, ...folders]) === own);
  }

  /** The innermost folder that contains a file, among these and the platform's. */
  #findOwner(path: string, folders: readonly string[]): string | undefined {
    const { gitops } = this.#facts;
    return [`${generatedFolder(gitops)}/`, `${overridesFolder(gitops)}/`, ...folders]
      .filter((folder) => path.startsWith(folder))
      .toSorted()
      .at(-1);
  }

  /** The object at the start of the command, if its spec is still the same. */
  #findUnchanged(object: FluxObject): FluxObject | undefined {
    return this.#facts.before.find(
      (one) =>
        objectName(one) === objectName(object) && one.metadata.generation === object.metadata.generation,
    );
  }

  #wasBroken(object: FluxObject): boolean {
    const before = this.#findUnchanged(object) ?? object;
    const { status } = findCondition(before, "Ready") ?? {};
    return status === "Unknown" ? hasLastRunSucceeded(before) !== true : status !== "True";
  }
}

/** The HelmRelease that creates a Kustomization for each folder in PATH/apps. */
export function isFolderRelease({ kind, metadata }: FluxObject): boolean {
  return kind === "HelmRelease" && metadata.name === APPS && metadata.namespace === FLUX_NAMESPACE;
}

/** A Kustomization's path with a trailing slash; empty for the whole repository. */
function getFolder({ spec }: FluxObject): string {
  return posix.join("/", spec.path, "/").slice(1);
}
