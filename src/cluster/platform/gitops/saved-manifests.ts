import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { RECORD_FILE } from "../../../clients/git/folder-record.ts";
import type { Repository } from "../../../clients/git/repository.ts";
import { runStep } from "../../../support/journal/step.ts";
import { hasLabServices } from "../../../spec/lab.ts";
import { exists } from "../../../support/exists.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { openRepository, readGitAccess } from "./git-access.ts";

/**
 * Fetches the lab's GitOps repository so that the next `up` can restore the user's part of it even if the lab is
 * deleted. A failure is only a warning.
 */
export async function saveManifests(
  run: Pick<CastleRun, "castle" | "infrastructure" | "home" | "store" | "report" | "signal">,
  environment: Readonly<Record<string, string | undefined>>,
): Promise<void> {
  const { report } = run;
  if (!isLabRepository(run)) return;
  const step = { id: "keep-manifests", title: "Your files in the GitOps repository saved" };
  await runStep(report, step, async () => {
    try {
      const endpoints = await run.infrastructure.platform();
      const access = await readGitAccess(run, endpoints);
      const repository = await openRepository(run, environment, endpoints, access);
      const { commit } = await repository.fetchTip();
      return { detail: commit === undefined ? "empty repository" : commit.slice(0, 8) };
    } catch (error) {
      if (!isFailure(error)) throw error;
      // Without a local copy nothing was ever pushed.
      if (!(await exists(run.home.gitops))) return { detail: "no repository" };
      report({
        type: "warning",
        message: `Changes pushed since the last castle up were not saved: ${error.message}`,
      });
      return { detail: "as of the last castle up", incomplete: true };
    }
  });
}

/** Whether the GitOps repository belongs to the lab and is deleted with it. */
export function isLabRepository({ castle }: Pick<CastleRun, "castle">): boolean {
  return hasLabServices(castle) && castle.gitops !== undefined && castle.gitops.repository === undefined;
}

/** Restores the user's part of the former lab's repository in a new one. A damaged copy is only a warning. */
export async function restoreManifests(
  run: Pick<CastleRun, "castle" | "infrastructure" | "report">,
  repository: Repository,
): Promise<void> {
  if (!isLabRepository(run)) return;
  await restoreRepository(
    repository,
    `castle ${run.castle.name}: restore the repository in a new lab\n`,
  ).catch((error) => {
    if (!(error instanceof CastleError) || error.code !== "gitops/failed") throw error;
    run.report({
      type: "warning",
      message: `Changes that you pushed to the previous lab are lost: ${error.message}`,
    });
  });
}

/**
 * Restores a repository that was lost, and is empty now, from castle's copy, with its history: existing clones keep
 * working. castle's own folders are left out, because they are regenerated.
 * @throws CastleError gitops/…
 */
export async function restoreRepository(repository: Repository, message: string): Promise<void> {
  const now = await repository.fetchTip();
  if (now.commit !== undefined) return;
  const last = await repository.lastTip();
  if (last.commit === undefined) return;
  const paths = (await repository.entries(last)).map(({ path }) => path);
  const own = paths
    .filter((path) => path.endsWith(`/${RECORD_FILE}`))
    .map((path) => path.slice(0, -RECORD_FILE.length));
  const removed = paths.filter((path) => own.some((folder) => path.startsWith(folder)));
  const files = new Map(removed.map((path) => [path, undefined] as const));
  await repository.push(now, (await repository.commit(last, { files, message })) ?? last.commit);
}
