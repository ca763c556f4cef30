import { isFailure } from "../../support/errors/failure.ts";
import type { CastleRun } from "../infrastructure/castle-run.ts";
import { type EffectKind, hasEffect, selectAffected } from "../infrastructure/effects.ts";
import { askProviders } from "../infrastructure/providers.ts";
import type { ChangePlan } from "../plan/change-plan.ts";

/** Before a plan is made: waits until the hypervisor's machines stay as they are. @throws CastleError infra/no-quorum */
export async function waitForHypervisor(run: CastleRun): Promise<void> {
  await askProviders(run, ({ power }, own) => power?.waitUntilSettled?.(own, run.timeout)).catch(
    (error: unknown) => {
      // A plan that needs the hypervisor reports its other failures itself.
      if (!isFailure(error) || error.code === "infra/no-quorum") throw error;
    },
  );
}

/** Checks the privileges that the plan's effects take. @throws CastleError infra/preflight */
export function assertEffectsAllowed(run: CastleRun, { effects }: ChangePlan): Promise<unknown> {
  const needsRole = hasEffect(effects, "reconcile", "create-machine", "delete-machine", "delete-data-disk");
  const isRotating = hasEffect(effects, "rotate");
  // A "shut-down" alone needs none, because it falls back on Talos.
  if (!needsRole && !hasEffect(effects, "rotate", "drain", "restart", "start", "tag", "wipe"))
    return Promise.resolve();
  return askProviders(run, async ({ manager }, own) => {
    const select = (...kinds: readonly EffectKind[]) => selectAffected(own.castle.nodes, effects, ...kinds);
    if (needsRole) await manager?.assertAccess(own);
    await manager?.assertAllowed(own, {
      switched: select("drain", "restart", "start"),
      restarted: select("restart"),
      tagged: select("tag"),
      wiped: select("wipe"),
      writesNote: isRotating,
    });
  });
}
