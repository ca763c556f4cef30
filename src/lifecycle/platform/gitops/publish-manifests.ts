import { CastleError } from "../../../errors/castle-error.ts";
import { Kustomizations } from "../../../flux/model.ts";
import type { RemoteName } from "../../../gitops/failure.ts";
import {
  type HandEditsFound,
  publishFolder,
  type GeneratedFolder,
  type RenamedFolders,
} from "../../../gitops/generated-folder.ts";
import type { Repository } from "../../../gitops/repository.ts";
import { tryFind } from "../../../kubernetes/model/read.ts";
import { appsFolder } from "../../../platform/app-names.ts";
import { FLUX_NAMESPACE } from "../../../platform/flux-controller.ts";
import {
  generatedFolder,
  KEPT_SYNC_NAME,
  nameRoot,
  overridesFolder,
  SYNC_NAME,
} from "../../../platform/flux-sync.ts";
import type { Castle } from "../../../spec/castle.ts";
import type { CastleRun } from "../../castle-run.ts";
import { queryRunningCluster } from "../../infrastructure/cluster-access.ts";
import { assertAppsKept, isAppsFolderActive, readRunningFolders } from "./apps-folder.ts";
import type { PlatformManifests } from "./manifests.ts";

export interface PublishedManifests {
  /** The branch's tip, which contains the platform. */
  readonly commit: string | undefined;
  readonly pushed: boolean;
}

/**
 * Updates the generated folder of the repository to the spec, and nothing else.
 * @throws CastleError platform/hand-edited, gitops/…
 */
export async function publishManifests(
  run: QueryRun,
  repository: Repository,
  { folder }: PlatformManifests,
  overwrite: boolean,
): Promise<PublishedManifests> {
  const outcome = await publishFolder(repository, withPreviousPath(run, folder), {
    message: `castle ${run.castle.name}: update the platform from castle.yaml\n`,
    overwrite,
  });
  switch (outcome.kind) {
    case "pushed":
      return { commit: outcome.commit, pushed: true };
    case "unchanged":
      return { commit: outcome.commit, pushed: false };
    case "refused":
      throw outcome.reason;
    case "handEdited":
      throw handEditedError(outcome, { ...repository.remote, folder: folder.path }, "castle up --yes");
    default:
      return outcome satisfies never;
  }
}

/** @param command the command that overwrites the edits */
export function handEditedError(
  { edits, diff }: Pick<HandEditsFound, "edits" | "diff">,
  { url, branch, folder }: RemoteName & { readonly folder: string },
  command: string,
): CastleError {
  const list = edits.map(({ path, change }) => `  ${path} was ${change}`);
  return new CastleError("platform/hand-edited", {
    message: `${folder} in ${url} (branch ${branch}) was changed by hand, so nothing was written:\n${[...list, diff].join("\n").trimEnd()}`,
    hint: `move the changes to ${folder.replace(/[^/]*$/, "overrides")}, or overwrite them: ${command}`,
    details: { remote: url, branch, edits },
  });
}

type Gitops = NonNullable<Castle["gitops"]>;

/**
 * If gitops.path was edited in the spec, releases, overrides and applications are moved from the path that Flux still reads. Without
 * a running cluster there is nothing to move. Applications that cannot follow stop the change.
 */
export function withPreviousPath(run: QueryRun, folder: GeneratedFolder): GeneratedFolder {
  const { gitops } = run.castle;
  if (gitops === undefined) return folder;
  return {
    ...folder,
    renamed: async (paths) => findRenamedFolders(await readCurrentPath(run), gitops, paths),
    check: (paths) => assertAppsKept(gitops, paths, () => queryRunningCluster(run, readRunningFolders)),
  };
}

type QueryRun = Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal">;

function readCurrentPath(run: QueryRun): Promise<string | undefined> {
  return queryRunningCluster(run, async (api, signal) => {
    const read = (name: string) => tryFind(api, Kustomizations, { namespace: FLUX_NAMESPACE, name, signal });
    return ((await read(KEPT_SYNC_NAME)) ?? (await read(SYNC_NAME)))?.spec.path;
  });
}

/** @param currentPath the path of Flux's own Kustomization, ./PATH/castle/flux-system */
export function findRenamedFolders(
  currentPath: string | undefined,
  gitops: Gitops,
  paths: readonly string[] = [],
): RenamedFolders {
  const end = `/castle/${nameRoot(currentPath?.endsWith(KEPT_SYNC_NAME) === true)}`;
  if (currentPath?.endsWith(end) !== true) return new Map();
  const former = { ...gitops, path: currentPath.slice(0, -end.length).replace(/^\.\//, "") };
  if (former.path === gitops.path) return new Map();
  return new Map(
    [generatedFolder, overridesFolder, ...(isAppsFolderActive(former, paths) ? [appsFolder] : [])].map(
      (folder) => [folder(former), folder(gitops)] as const,
    ),
  );
}
