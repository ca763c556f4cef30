import { RECORD_FILE } from "../../../clients/git/folder-record.ts";
import type { RenamedFolders } from "../../../clients/git/generated-folder.ts";
import type { Repository, Tip } from "../../../clients/git/repository.ts";
import { appsFolder } from "../../../manifests/platform/app-names.ts";
import { FLUX_NAMESPACE } from "../../../manifests/platform/flux-controller.ts";
import {
  generatedFolder,
  KEPT_SYNC_NAME,
  nameRoot,
  overridesFolder,
} from "../../../manifests/platform/flux-sync.ts";
import type { Castle, GitopsSettings } from "../../../spec/castle.ts";
import type { Loss } from "../../infrastructure/agreement.ts";
import type { RunningFlux } from "../flux/running-flux.ts";
import { isAppsFolderActive } from "./apps-folder.ts";
import type { PreviousPath } from "./documents.ts";

const RECORD = `/castle/${RECORD_FILE}`;

/** The gitops.path that castle's root Kustomization follows. */
export function readFollowedPath(
  running: Pick<RunningFlux, "kustomizations" | "root"> | undefined,
): string | undefined {
  const kept = running?.kustomizations.find(
    ({ metadata }) => metadata.namespace === FLUX_NAMESPACE && metadata.name === KEPT_SYNC_NAME,
  );
  const path = (kept ?? running?.root)?.spec.path;
  const end = `/castle/${nameRoot(kept !== undefined)}`;
  return path?.endsWith(end) === true ? path.slice(0, -end.length).replace(/^\.\//, "") : undefined;
}

/**
 * Returns the cluster's former gitops.path, if it has changed: the one that Flux follows, or else one from Git's
 * history.
 */
export async function findPreviousPath(
  { name, gitops }: Castle,
  repository: Repository,
  {
    tip,
    paths,
    followed,
  }: { readonly tip: Tip; readonly paths: readonly string[]; readonly followed: string | undefined },
): Promise<PreviousPath | undefined> {
  if (gitops === undefined || paths.includes(gitops.path + RECORD)) return undefined;
  if (
    followed !== undefined &&
    followed !== gitops.path &&
    paths.some((path) => path.startsWith(`${followed}/`))
  )
    return { path: followed, moves: true };
  let unknown: PreviousPath | undefined;
  for (const record of paths.filter((path) => path.endsWith(RECORD))) {
    // Every release of castle starts its commit message with the cluster's name. Older commits may be those of a similar file.
    const [writer] = (await repository.fileHistory(tip, record)).flatMap(
      ({ message }) => /^castle (\S+): /.exec(message)?.[1] ?? [],
    );
    const found = { path: record.slice(0, -RECORD.length), moves: false };
    if (writer === name) return found;
    if (writer === undefined) unknown ??= { ...found, ownerUnknown: true };
  }
  return unknown;
}

/** castle's folder with its releases, the overrides, and the applications. */
export function findRenamedFolders(
  previous: PreviousPath | undefined,
  gitops: GitopsSettings,
  paths: readonly string[],
): RenamedFolders {
  if (previous?.moves !== true) return new Map();
  const former = { ...gitops, path: previous.path };
  return new Map(
    [generatedFolder, overridesFolder, ...(isAppsFolderActive(former, paths) ? [appsFolder] : [])].map(
      (folder) => [folder(former), folder(gitops)] as const,
    ),
  );
}

/** What happens if the cluster leaves its folders behind. */
export function describeNewPath({ gitops }: Castle, { path, moves, ownerUnknown }: PreviousPath): Loss {
  const folders = "overrides, applications, releases, and alerts";
  const left = ownerUnknown
    ? `the ${folders} in ${path}, which may be this cluster's`
    : `the cluster's ${folders} in ${path}`;
  const move = moves ? "run castle up first" : `move the folders from ${path} in Git first`;
  return {
    what: `start a new platform in ${gitops?.path}, without ${left} (Flux deletes the objects that those overrides add)`,
    otherwise: `if this checkout is outdated, run git pull; if you changed gitops.path, ${move}`,
  };
}
