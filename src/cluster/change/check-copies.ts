import type { CastleContext } from "../context/context.ts";
import { findRestic } from "../context/programs.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import { run } from "../../support/run.ts";
import type { Copy } from "../backup/volumes/claims/volume-content.ts";
import { withResticAccess } from "../backup/volumes/local-restic.ts";
import { verifyVolumes, type VolumesVerification } from "../backup/verify-volumes.ts";
import type { Decision } from "./decide-restores.ts";

const CHECK_TIMEOUT_MS = 600_000;
/** The snapshots that a command has checked, because it plans again after its question. */
const checked = new WeakMap<CastleContext, ReadonlySet<string>>();

/** Before data is destroyed, checks the chosen snapshots. A decision whose snapshot is damaged gets an error instead. */
export async function checkCopies(
  context: CastleContext,
  decisions: readonly Decision[],
  isDestroying: boolean,
): Promise<readonly Decision[]> {
  const copies = decisions.flatMap(({ copy, isLost }) => (isLost === true && copy) || []);
  const [first] = copies;
  if (
    !isDestroying ||
    first === undefined ||
    copies.every(({ snapshot }) => checked.get(context)?.has(snapshot))
  )
    return decisions;
  try {
    const failed = await findDamaged(context, first.repository, copies);
    if (failed.length === 0) checked.set(context, new Set(copies.map(({ snapshot }) => snapshot)));
    return decisions.map(({ copy, ...decision }) => {
      const message = failed.find(({ claim }) => claim === copy?.claim)?.reason;
      if (message === undefined) return { ...decision, ...(copy && { copy }) };
      const hint = 'see "Repair a damaged repository" in docs/tasks/verify-backup.md';
      return { ...decision, isListed: true, error: new CastleError("backup/damaged", { message, hint }) };
    });
  } catch (error) {
    if (!isFailure(error)) throw error;
    const warning = `The snapshots exist, but castle could not check that their data is complete: ${error.message}`;
    return decisions.map((one) =>
      one.copy === undefined ? one : { ...one, warnings: [...(one.warnings ?? []), warning] },
    );
  }
}

async function findDamaged(
  context: CastleContext,
  repository: Copy["repository"],
  copies: readonly Copy[],
): Promise<VolumesVerification["failed"]> {
  const { report, signal } = context;
  const restic = await findRestic(context);
  const options = { timeout: CHECK_TIMEOUT_MS, accept: [1], signal };
  const { incomplete } = await runStep(
    report,
    { id: "check-repository", title: "Backups of the volumes checked" },
    () =>
      withResticAccess(repository, async ({ env, flags }) => {
        const { exitCode } = await run(restic, ["check", "--no-lock", "--quiet", ...flags], {
          ...options,
          env,
        });
        return { incomplete: exitCode !== 0 };
      }),
  );
  if (!incomplete) return [];
  // The check reads no files, but also fails during a prune, and for damage to other snapshots.
  const distinct = [...new Map(copies.map((copy) => [copy.snapshot, copy])).values()];
  return (await verifyVolumes({ ...context, repository, restic, folder: undefined }, distinct)).failed;
}
