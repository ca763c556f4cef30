import { CastleError } from "../../../support/errors/castle-error.ts";
import { planFolder } from "../../../clients/git/generated-folder.ts";
import { componentNames } from "../../../manifests/platform/components.ts";
import { generatedFolder } from "../../../manifests/platform/flux-sync.ts";
import type { Castle } from "../../../spec/castle.ts";
import { ignoreCode } from "../../../support/errors/failure.ts";
import { runStep } from "../../../support/journal/step.ts";
import { confirmLosses } from "../../infrastructure/agreement.ts";
import type { PlatformInputs, PlatformRun } from "../platform-run.ts";
import { renderForRepository } from "./manifests.ts";
import { openRepository, readGitAccess } from "./git-access.ts";
import { describeNewPath } from "./previous-path.ts";
import { handEditedError } from "./publish-manifests.ts";
import { describeStoppedAlerts } from "./stopped-alerts.ts";
import type { FileChange, PlatformPlan } from "./documents.ts";

/** The plan for a cluster without infrastructure: every component is new. */
export function planNewPlatform(castle: Castle): PlatformPlan {
  const { gitops } = castle;
  if (gitops === undefined) return { changes: [], edits: [], diff: "" };
  const folder = generatedFolder(gitops);
  return {
    changes: componentNames(castle).map((name) => ({ path: `${folder}/${name}`, change: "written" })),
    edits: [],
    diff: "",
  };
}

export type PlanRun = Pick<PlatformRun, "castle" | "infrastructure" | "home" | "signal" | "store">;

/** Reads the repository and changes nothing in it. @throws CastleError gitops/…, lifecycle/not-raised */
export async function planPlatform(run: PlanRun, inputs: PlatformInputs): Promise<PlatformPlan> {
  // The lab may be up, and have no platform yet.
  const endpoints = await run.infrastructure.platform().catch(ignoreCode("lifecycle/not-raised"));
  if (endpoints === undefined) return planNewPlatform(run.castle);
  const access = await readGitAccess(run, endpoints, {
    token: inputs.gitToken,
    readToken: inputs.gitReadToken,
  });
  const repository = await openRepository(run, inputs.environment, endpoints, access);
  const tip = await repository.fetchTip();
  const { folder, stoppedAlerts, previous } = await renderForRepository(run, {
    ...inputs,
    endpoints,
    access,
    repository,
    tip,
  });
  const options = { message: "", overwrite: false };
  const plan = await planFolder(repository, tip, { folder, options });
  const losses = { ...(stoppedAlerts.length > 0 && { stoppedAlerts }), ...(previous && { previous }) };
  switch (plan.kind) {
    case "unchanged":
      return { changes: [], edits: [], diff: "" };
    case "stop":
      return { changes: [], edits: plan.answer.edits, diff: plan.answer.diff, ...losses };
    case "change":
      return { changes: [...plan.change.files].map(fileChange), edits: [], diff: "", ...losses };
    default:
      return plan satisfies never;
  }
}

function fileChange([path, content]: readonly [string, Uint8Array | undefined]): FileChange {
  return { path, change: content === undefined ? "removed" : "written" };
}

/**
 * Checks for manual changes in castle's folder, and for alerts and folders that castle.yaml lacks, before an operation wipes nodes.
 * Otherwise `up` would stop at them when the nodes are already empty. A repository that does not respond does not
 * prevent the operation.
 * @param options.command the command that overwrites them
 * @param options.replacesEtcd afterward, no Flux names the folders to move
 * @throws CastleError platform/hand-edited, lifecycle/needs-yes
 */
export async function assertFolderReplaceable(
  run: PlanRun & Pick<PlatformRun, "platform" | "report">,
  { command = "the same command with --overwrite", replacesEtcd = false } = {},
): Promise<void> {
  const { castle, platform, report } = run;
  const { gitops } = castle;
  if (platform === undefined || platform.overwrite || gitops === undefined) return;
  await runStep(report, { id: "hand-edits", title: "castle's folder in Git checked" }, async () => {
    const plan = await planPlatform(run, platform).catch((error: unknown) => {
      if (!(error instanceof CastleError) || !error.code.startsWith("gitops/")) throw error;
      const message = `Cannot check castle's folder in Git for manual changes: ${error.message}`;
      report({ type: "warning", message, ...(error.hint === undefined ? {} : { hint: error.hint }) });
      return undefined;
    });
    if (plan === undefined) return { detail: "unknown", incomplete: true };
    if (plan.edits.length === 0) {
      const { previous, stoppedAlerts = [] } = plan;
      const staysBehind = previous !== undefined && (replacesEtcd || !previous.moves);
      const losses = [
        staysBehind ? describeNewPath(castle, previous) : undefined,
        describeStoppedAlerts(stoppedAlerts),
      ];
      // A guard asks no question, because it also runs in a dry run.
      await confirmLosses({ report }, losses, command);
      return undefined;
    }
    const url = gitops.repository ?? "the lab's GitOps repository";
    const place = { url, branch: gitops.branch, folder: generatedFolder(gitops) };
    throw handEditedError(plan, place, command);
  });
}
