import type { CastleContext } from "../../cluster/context/context.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { planFullWipe, planRebuild, planWipeIfCreated } from "./plan.ts";
import { rebuild } from "./rebuild.ts";
import { planMachineRestarts } from "../../cluster/up/effects.ts";
import {
  assertDurable,
  createRotationStore,
  type KeyLossFlags,
} from "../../cluster/secrets/durable-store.ts";
import { runChangeWithUp, type UpRequest, type CreatedCastle } from "../../cluster/up/change-with-up.ts";
import { isReported, type NodeChangePlan } from "../../cluster/plan/node-change-plan.ts";
import type { Reviewed } from "../../cluster/change/change.ts";

export interface RebuildRequest extends UpRequest, KeyLossFlags {
  readonly newClusterSecrets: boolean;
}

export type RebuildResult = Reviewed<NodeChangePlan> & { readonly created: CreatedCastle | undefined };

/** `castle rebuild`. A dry run has no `created`. */
export async function runRebuild(context: CastleContext, request: RebuildRequest): Promise<RebuildResult> {
  const { castle } = context;
  const { newClusterSecrets } = request;
  if (newClusterSecrets) await assertDurable(context, request);
  const openStore = (run: CastleRun) =>
    newClusterSecrets
      ? createRotationStore(context, run, request, "rebuild --new-cluster-secrets")
      : undefined;
  return runChangeWithUp(context, request, {
    verb: "rebuild",
    reports: isReported,
    plan: async (run) => {
      const plan = planRebuild(castle, await planWipeIfCreated(run), newClusterSecrets);
      const restarts = await planMachineRestarts(run, run.castle.nodes);
      const rotation = newClusterSecrets ? [{ kind: "rotate" } as const] : [];
      return { ...plan, effects: [...plan.effects, ...restarts, ...rotation] };
    },
    planWithoutLab: () => planRebuild(castle, planFullWipe(castle), newClusterSecrets),
    apply: (run) => rebuild(run, openStore(run)),
  });
}
