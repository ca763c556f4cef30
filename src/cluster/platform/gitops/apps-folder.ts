import { CastleError } from "../../../support/errors/castle-error.ts";
import { Kustomizations } from "../../../clients/flux/model.ts";
import { RECORD_FILE } from "../../../clients/git/folder-record.ts";
import type { StepEvent } from "../../../support/journal/step.ts";
import type { KubernetesApi } from "../../../clients/kubernetes/api.ts";
import { listIfServed } from "../../../clients/kubernetes/model/read.ts";
import {
  APPS,
  appsFolder,
  appsFolderEntry,
  hasAppsFolder,
  RESERVED_FOLDERS,
} from "../../../manifests/platform/app-names.ts";
import { APPS_MARKER, FOLDERS_FILE } from "../../../manifests/platform/apps-chart.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import { generatedFolder, overridesFolder } from "../../../manifests/platform/flux-sync.ts";
import type { GitopsSettings } from "../../../spec/castle.ts";
import { APP_ANNOTATION } from "../../../formats/kubernetes-keys.ts";

/** The paths of all files in the repository. */
type Paths = readonly string[];

function listFiles(paths: Paths, folder: string): Paths {
  return paths.flatMap((path) => (path.startsWith(`${folder}/`) ? [path.slice(folder.length + 1)] : []));
}

/** Whether the repository already configures Flux to deploy the folders of PATH/apps. */
export function isAppsFolderActive(gitops: GitopsSettings, paths: Paths): boolean {
  return paths.includes(`${generatedFolder(gitops)}/${APPS}/${FOLDERS_FILE}`);
}

/**
 * Whether the user had another use for PATH/apps before castle set it up: it is one Kustomize tree, or part of a
 * running cluster. Deploying its folders one by one would apply them twice, or apply bases and overlays of other
 * clusters.
 */
export function isAppsFolderTaken(gitops: GitopsSettings, paths: Paths): boolean {
  if (gitops.apps !== undefined || isAppsFolderActive(gitops, paths)) return false;
  const files = listFiles(paths, appsFolder(gitops)).filter((path) => /\.ya?ml$/.test(path));
  const isOwnChart = files.some((path) => path === "values.yaml" || path.startsWith("templates/"));
  if (files.length === 0 || (files.includes(APPS_MARKER) && !isOwnChart)) return false;
  return files.some((path) => !path.includes("/")) || listFiles(paths, overridesFolder(gitops)).length > 0;
}

export function describeTakenFolder(gitops: GitopsSettings): StepEvent {
  const folder = appsFolder(gitops);
  return {
    type: "warning",
    message: `${folder} already contains your own manifests, so castle does not deploy it automatically`,
    hint: `set gitops.apps to [${appsFolderEntry(gitops)}] to deploy each folder, to [${folder}] to apply it as one tree, or to [] to leave it alone`,
  };
}

/**
 * Refuses an edit of `gitops` that would make Flux delete applications, and their volumes with them.
 * @param readRunning the folders that the cluster runs; undefined: it does not respond
 * @throws CastleError platform/apps-dropped
 */
export async function assertAppsKept(
  gitops: GitopsSettings,
  paths: Paths,
  readRunning: () => Promise<readonly string[] | undefined>,
): Promise<void> {
  const isActive = isAppsFolderActive(gitops, paths);
  const isWanted = hasAppsFolder(gitops);
  const isNewPlace = !paths.includes(`${generatedFolder(gitops)}/${RECORD_FILE}`);
  if (!isNewPlace && (isWanted || !isActive)) return;
  const running = (await readRunning()) ?? (isActive ? listFolders(gitops, paths) : []);
  assertFoldersExist(gitops, paths, running);
}

function listFolders(gitops: GitopsSettings, paths: Paths): readonly string[] {
  const names = listFiles(paths, appsFolder(gitops)).flatMap(
    (path) => /^([^./][^/]*)\//.exec(path)?.[1] ?? [],
  );
  return [...new Set(names)].filter((name) => !RESERVED_FOLDERS.includes(name));
}

/** @throws CastleError platform/apps-dropped if Flux would not find these applications among these files */
export function assertFoldersExist(gitops: GitopsSettings, paths: Paths, running: readonly string[]): void {
  const isWanted = hasAppsFolder(gitops);
  const folders = listFolders(gitops, paths);
  const dropped = running.filter((name) => !isWanted || !folders.includes(name));
  if (dropped.length === 0) return;
  const [cause, fix] = isWanted
    ? [`${appsFolder(gitops)} on branch ${gitops.branch} does not have them`, "copy their folders there"]
    : ["gitops.apps does not list their folder", `add ${appsFolderEntry(gitops)} to gitops.apps`];
  throw new CastleError("platform/apps-dropped", {
    message: `Flux would delete the applications ${dropped.join(", ")}: ${cause}. They keep running`,
    hint: `${fix}; or revert the change to castle.yaml and remove each first: castle app remove ${dropped[0]}`,
    details: { apps: dropped },
  });
}

export async function readRunningFolders(
  api: KubernetesApi,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const found = await listIfServed(api, Kustomizations, { namespace: FLUX_NAMESPACE, signal });
  return (found ?? []).flatMap(({ metadata }) => metadata.annotations[APP_ANNOTATION] ?? []);
}
