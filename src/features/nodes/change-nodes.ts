import type { Reviewed } from "../../cluster/change/change.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { assertConfigsValid } from "../../cluster/config/validate-configs.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { selectAffected } from "../../cluster/infrastructure/effects.ts";
import { assertMachinesListed } from "../../cluster/infrastructure/ledger/unlisted-machines.ts";
import { isReported, type NodeChangePlan } from "../../cluster/plan/node-change-plan.ts";
import type { SpecEdit, SpecSource } from "../../cluster/node/spec-edit.ts";
import type { UpResult } from "../../cluster/up/up.ts";
import { listWithEntries, withNewMachines } from "../../spec/adoption.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { type CreatedCastle, runChangeWithUp, type UpRequest } from "../../cluster/up/change-with-up.ts";

export interface NodeChangeRequest extends UpRequest {
  /** castle.yaml as the user has named it, for messages. */
  readonly file: string;
}

export interface NodeChangeOutcome extends Reviewed<NodeChangePlan> {
  /** Undefined after a dry run. `milliseconds` counts from the first change. */
  readonly created: (CreatedCastle & { readonly milliseconds: number }) | undefined;
}

/** An operation that changes which nodes a cluster has, or their addresses. */
interface NodeChange<Target> {
  readonly verb: "replace" | "scale" | "shift";
  /** Finds out what to change, without changing it. */
  readonly resolve: (run: CastleRun, source: SpecSource) => Promise<Target>;
  readonly plan: (run: CastleRun, target: Target) => Promise<NodeChangePlan>;
  readonly operation: (run: CastleRun, target: Target) => Promise<UpResult>;
}

export async function changeNodes<Target extends CastleNode | SpecEdit>(
  context: CastleContext,
  request: NodeChangeRequest & { readonly prune?: boolean },
  { verb, operation, ...change }: NodeChange<Target>,
): Promise<NodeChangeOutcome> {
  const { path, text } = context;
  let start = 0;
  const { created, ...reviewed } = await runChangeWithUp(context, request, {
    verb,
    reports: isReported,
    plan: async (run) => {
      if (request.prune !== true) await assertMachinesListed(run);
      const target = await change.resolve(run, { path, text, file: request.file });
      if ("castle" in target) await assertConfigsValid({ ...context, castle: target.castle });
      const plan = await change.plan(run, target);
      await checkRecreation(context, plan);
      return { ...plan, target };
    },
    apply: (run, { target }) => {
      start = performance.now();
      return operation(run, target);
    },
  });
  return {
    ...reviewed,
    created: created && { ...created, milliseconds: Math.round(performance.now() - start) },
  };
}

/** Validates the configurations of the machines that are deleted and created again. */
async function checkRecreation(context: CastleContext, { effects }: NodeChangePlan) {
  const { castle } = context;
  const nodes = selectAffected(
    selectAffected(castle.nodes, effects, "delete-machine"),
    effects,
    "create-machine",
  );
  const renewed = listWithEntries({ nodes }).map(({ name }) => name);
  if (renewed.length > 0) await assertConfigsValid({ ...context, castle: withNewMachines(castle, renewed) });
}
