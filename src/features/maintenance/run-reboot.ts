import type { ChangeFlags } from "../../cluster/change/change.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { affectNodes } from "../../cluster/infrastructure/effects.ts";
import { planReboot, rebootNodes, type RebootPlan } from "./reboot.ts";
import { runChange } from "../../cluster/change/run-change.ts";

/** `castle reboot`. @param names empty: all nodes that are not in maintenance */
export async function runReboot(
  context: CastleContext,
  flags: ChangeFlags,
  names: readonly string[],
): Promise<RebootPlan> {
  // It destroys nothing, so it plans only once, under the lock.
  const outcome = await runChange(
    context,
    { ...flags, yes: undefined },
    {
      verb: "reboot",
      plan: async (run) => {
        const plan = await planReboot(run, names);
        return {
          ...plan,
          effects: [...affectNodes("drain", plan.nodes), ...affectNodes("restart", plan.nodes)],
        };
      },
      apply: (run, plan) => {
        for (const message of plan.notes) run.report({ type: "warning", message });
        return rebootNodes(run, plan.nodes);
      },
    },
  );
  return { nodes: outcome.result ?? outcome.plan.nodes, notes: outcome.plan.notes };
}
