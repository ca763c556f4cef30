import { addStoredAccess, listWithinTimeout, openBackupStorage } from "../context/backups.ts";
import { assertAccepted, locateUsualFolder } from "../context/backup-folder.ts";
import type { CastleContext } from "../context/context.ts";
import { collectProblems } from "../context/preflight.ts";
import { resolveRecipients } from "../context/recipients.ts";
import { getLab } from "../../spec/lab.ts";
import { isCi } from "../../support/ci.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { type Effect, hasEffect, isOverwritten } from "../infrastructure/effects.ts";
import type { ChangePlan } from "./change-plan.ts";
import { examineRunning } from "./examine-running.ts";
import { examineSilent } from "./examine-silent.ts";
import type { Losses } from "./losses.ts";
import { describeUnsaved, notSavedError, type Obstacle, toObstacle, type Unsaved } from "./not-saved.ts";
import type { ChangeReview } from "./review.ts";
import { listDoomedData, NOTHING_TO_SAVE } from "./doomed-data.ts";

export interface SavePlan extends ChangeReview {
  /** The claims that lose no write: the command saves them, or an interrupted one has. */
  readonly safe: readonly string[];
}

/**
 * A command destroys only data that it has just saved. This adds a save for each volume that the plan wipes, deletes, or
 * overwrites, and refuses the plan if one cannot be made. Data that is gone already, or excluded, needs none.
 */
export async function planSaves(
  context: CastleContext,
  run: CastleRun | undefined,
  plan: ChangePlan,
  losses: Losses,
): Promise<SavePlan> {
  const doomed = context.isTemporary === true ? undefined : listDoomedData(plan, losses);
  const found =
    doomed === undefined
      ? NOTHING_TO_SAVE
      : ((run && (await examineRunning(context, run, doomed))) ??
        (await examineSilent(context, run, doomed)));
  const obstacle = run && found.readable.length > 0 ? await checkLocation(context, run) : undefined;
  const readable = obstacle === undefined ? found.readable : [];
  const unsaved = [
    ...found.unsaved,
    ...(obstacle ? found.readable.map(({ claim }): Unsaved => ({ ...obstacle, name: claim })) : []),
  ];
  const isRefused = unsaved.length > 0 && context.acceptsDataLoss !== true;
  const effects = readable.map(({ claim, volume }): Effect => ({ kind: "save-volume", claim, volume }));
  const claims = readable.map(({ claim }) => claim);
  const earlier = plan.earlierSaves ?? [];
  return {
    effects,
    safe: [...claims, ...found.saved.map(({ claim }) => claim)],
    saved: [
      ...earlier,
      ...found.saved.filter((one) => earlier.every(({ snapshot }) => snapshot !== one.snapshot)),
    ],
    refusals: isRefused ? [notSavedError(context, unsaved)] : [],
    notes: [
      ...earlier.map(
        ({ claim, backup }) =>
          `The data of ${claim} from before the interrupted restore is kept in ${backup}.`,
      ),
      ...describeSaves(context, claims, plan.effects),
      ...(isRefused ? [] : describeUnsaved(unsaved).map((sentence) => `${sentence}.`)),
    ],
  };
}

/** Whether the owner gets older data in its place, and not this data back. */
export function isReplacing(effects: readonly Effect[], claim: string): boolean {
  return hasEffect(effects, "restore-etcd") || isOverwritten(effects, claim);
}

function describeSaves(
  { acceptsDataLoss }: CastleContext,
  claims: readonly string[],
  effects: readonly Effect[],
): readonly string[] {
  if (claims.length === 0) return [];
  const replaced = claims.filter((claim) => isReplacing(effects, claim));
  const returning = claims.filter((claim) => !replaced.includes(claim));
  const when = hasEffect(effects, "reconcile") ? "" : " at the next castle up,";
  const otherwise =
    acceptsDataLoss === true
      ? "it loses what no backup has, because of --accept-data-loss"
      : "castle stops before it changes any data";
  return [
    returning.length > 0 && `The data of ${returning.join(", ")} returns${when} with every write.`,
    replaced.length > 0 && `The current data of ${replaced.join(", ")} is kept in a pinned backup.`,
    `If a volume cannot be read, or the backup location has no room for it, ${otherwise}.`,
  ].filter((note) => note !== false);
}

async function checkLocation(given: CastleContext, { store }: CastleRun): Promise<Obstacle | undefined> {
  const context = await addStoredAccess(given, store);
  const folder = locateUsualFolder(context);
  // A lab ends with the job too.
  if (folder.isRemote !== true && isCi(context.env) && getLab(context.castle) === undefined)
    return {
      reason: `the backup location is a folder of this CI job, ${folder.path}`,
      hint: "set backup.to in castle.yaml to S3 or SFTP, or use your own computer",
    };
  const [problem] = await collectProblems(() => assertAccepted(folder));
  if (problem !== undefined) return toObstacle(problem);
  const listing = await listWithinTimeout({ ...context, report: () => undefined }, 0);
  if ("unreachable" in listing)
    return {
      reason: `the backup location cannot be read: ${listing.unreachable}`,
      hint: "check the location with castle backup list",
    };
  const [foreign] = await collectProblems(() =>
    resolveRecipients(context, store, openBackupStorage(context)),
  );
  return foreign && toObstacle(foreign);
}
