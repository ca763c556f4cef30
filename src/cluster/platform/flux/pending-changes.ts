import { CastleError } from "../../../support/errors/castle-error.ts";
import { type FluxObject, revisionCommit } from "../../../clients/flux/model.ts";
import type { Repository } from "../../../clients/git/repository.ts";
import { isAffected } from "../../../manifests/platform/affected-components.ts";
import { appsFolder } from "../../../manifests/platform/app-names.ts";
import { listComponents } from "../../../manifests/platform/components.ts";
import { KEPT_SYNC_NAME } from "../../../manifests/platform/flux-sync.ts";
import type { Castle } from "../../../spec/castle.ts";
import { AppChanges, type Push } from "./app-changes.ts";
import type { FluxState } from "./flux-state.ts";

/** The changes in the cluster's repository that the cluster may not run yet. */
export interface PendingChanges {
  /** The components of the platform with changes to apply, sorted. */
  readonly affected: readonly string[];
  readonly apps: AppChanges;
}

/**
 * Compares Flux's revisions with the branch's tip. If that is impossible, everything counts as affected.
 * @throws CastleError kubernetes/…, command/interrupted
 */
export async function findPendingChanges(
  castle: Castle,
  repository: Promise<Repository>,
  state: Promise<FluxState>,
  objects: Promise<readonly FluxObject[]>,
): Promise<PendingChanges> {
  const { gitops } = castle;
  if (gitops === undefined) throw new Error("expected gitops to be configured");
  const [tip, { components, sources }, before] = await Promise.all([readTip(repository), state, objects]);
  const revisions = [...components.values(), ...sources.values()].map(({ revision }) => revision);
  const [changes, entries = []] = await Promise.all([
    Promise.all([...new Set(revisions)].map(async (one) => [one, await readPush(tip, one)] as const)),
    tip?.repository.entries(tip, appsFolder(gitops)),
  ]);
  const since = (revision: string | undefined) => changes.find(([one]) => one === revision)?.[1] ?? UNKNOWN;
  const own = listComponents(castle, sources.has(KEPT_SYNC_NAME));
  const pushes = new Map([...sources].map(([name, { revision }]) => [name, since(revision)]));
  const apps = new AppChanges({
    gitops,
    components: own,
    before,
    pushes,
    files: entries.map(({ path }) => path),
  });
  const affected = own.filter((name) => {
    const component = components.get(name);
    if (component === undefined) return false;
    if (component.hasFailed === true) return true;
    // The tip may revert a commit that Flux has fetched, and is still applying.
    const fetched = sources.get(component.source)?.revision ?? component.revision;
    return [since(component.revision), since(fetched)].some(
      ({ paths, isFetched }) =>
        paths === undefined || (!isFetched && isAffected(gitops, name, paths, apps.listFolders())),
    );
  });
  return { affected: affected.toSorted(), apps };
}

const UNKNOWN: Push = { paths: undefined, isFetched: false };

async function readPush(tip: RepositoryTip | undefined, revision: string | undefined): Promise<Push> {
  const commit = revisionCommit(revision);
  if (tip === undefined || commit === undefined) return UNKNOWN;
  const { repository } = tip;
  return commit === tip.commit
    ? { paths: (await repository.changedFiles(`${commit}^`, commit)) ?? [], isFetched: true }
    : { paths: await repository.changedFiles(commit, tip.commit), isFetched: false };
}

interface RepositoryTip {
  readonly repository: Repository;
  readonly commit: string;
}

async function readTip(opening: Promise<Repository>): Promise<RepositoryTip | undefined> {
  try {
    const repository = await opening;
    const { commit } = await repository.fetchTip();
    return commit === undefined ? undefined : { repository, commit };
  } catch (error) {
    if (error instanceof CastleError && error.code.startsWith("gitops/")) return undefined;
    throw error;
  }
}
