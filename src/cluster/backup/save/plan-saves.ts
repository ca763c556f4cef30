import { addStoredAccess } from "../location/access.ts";
import { listWithinTimeout } from "../find-backups.ts";
import { recallLineage } from "../lineage/lineage.ts";
import { assertNotStale } from "../lineage/stale-location.ts";
import { openBackupStorage } from "../open-storage.ts";
import { assertAccepted, locateUsualFolder } from "../location/folder.ts";
import type { CastleContext } from "../../context/context.ts";
import { collectProblems } from "../../hypervisor/preflight.ts";
import { resolveRecipients } from "../take/recipients.ts";
import { getLab } from "../../../spec/lab.ts";
import { isCi } from "../../../support/ci.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import {
  describeOrphanedFolder,
  type Effect,
  type OrphanedFolder,
  findFolderSave,
  hasEffect,
  isOverwritten,
} from "../../infrastructure/effects.ts";
import { nameOrphanedFolder } from "../../volumes/orphaned-folders.ts";
import type { ChangePlan } from "../../plan/change-plan.ts";
import { toUnsavedFolder } from "./examine-folders.ts";
import { examineRunning } from "./examine-running.ts";
import { examineSilent } from "./examine-silent.ts";
import type { Losses } from "../loss/losses.ts";
import { describeUnsaved, notSavedError, type Obstacle, toObstacle } from "./not-saved.ts";
import type { ChangeReview } from "../../plan/change-review.ts";
import { listDoomedData, NOTHING_TO_SAVE, type SaveFindings } from "./doomed-data.ts";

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
  const {
    readable,
    orphans = [],
    unsaved,
  } = run === undefined ? found : await excludeUnstorable(context, run, found);
  const isRefused = unsaved.length > 0 && context.acceptsDataLoss !== true;
  const effects = [
    ...readable.map(({ claim, volume }): Effect => ({ kind: "save-volume", claim, volume })),
    ...orphans.map((one): Effect => ({ kind: "save-folder", ...one, claim: nameOrphanedFolder(one) })),
    ...unsaved.flatMap(({ orphan }): Effect[] =>
      orphan === undefined ? [] : [{ kind: "lose-folder", node: orphan.node, folder: orphan.folder }],
    ),
  ];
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
      ...describeSaves(context, claims, orphans, plan.effects),
      ...(isRefused ? [] : describeUnsaved(unsaved).map((sentence) => `${sentence}.`)),
    ],
  };
}

/** Whether this data returns only on request, because the owner gets older data in its place, or it has no claim. */
export function isReplacing(effects: readonly Effect[], claim: string): boolean {
  return (
    hasEffect(effects, "restore-etcd") ||
    isOverwritten(effects, claim) ||
    findFolderSave(effects, claim) !== undefined
  );
}

/** What can be read is unsaved too, if the backup location cannot take it. */
async function excludeUnstorable(
  context: CastleContext,
  run: CastleRun,
  found: SaveFindings,
): Promise<SaveFindings> {
  const { readable, orphans = [], saved, unsaved } = found;
  const obstacle = readable.length + orphans.length > 0 ? await checkLocation(context, run) : undefined;
  if (obstacle === undefined) return found;
  return {
    readable: [],
    saved,
    unsaved: [
      ...unsaved,
      ...readable.map(({ claim }) => ({ ...obstacle, name: claim })),
      ...orphans.map((orphan) => toUnsavedFolder(orphan, obstacle)),
    ],
  };
}

function describeSaves(
  { acceptsDataLoss }: CastleContext,
  claims: readonly string[],
  orphans: readonly OrphanedFolder[],
  effects: readonly Effect[],
): readonly string[] {
  if (claims.length + orphans.length === 0) return [];
  const returning = claims.filter((claim) => !isReplacing(effects, claim));
  const replaced = [
    ...claims.filter((claim) => !returning.includes(claim)),
    ...orphans.map(describeOrphanedFolder),
  ];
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

async function checkLocation(given: CastleContext, run: CastleRun): Promise<Obstacle | undefined> {
  const { store, castle } = run;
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
  const storage = openBackupStorage(context);
  const [foreign] = await collectProblems(async () => {
    await assertNotStale({ storage, castle: castle.name }, (await recallLineage(run)).lineage);
    await resolveRecipients(context, store, storage);
  });
  return foreign && toObstacle(foreign);
}
