import type { ChangeFlags } from "../../cluster/change/change.ts";
import { prepareAccessFile } from "../../cluster/secrets/access.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { affectNodes } from "../../cluster/infrastructure/effects.ts";
import { findMaintenance } from "../../cluster/infrastructure/maintenance.ts";
import { checkStartable, startNodes } from "./start-nodes.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { groupByHost, type Maintenance, type HostInMaintenance } from "../../spec/maintenance.ts";
import { collectWarnings, type Warning } from "../../support/journal/warnings.ts";

export interface StartResult {
  readonly nodes: readonly CastleNode[];
  readonly maintenance: readonly HostInMaintenance[];
  readonly warnings: readonly Warning[];
}

/** `castle start`. */
export async function runStart(context: CastleContext, flags: ChangeFlags): Promise<StartResult> {
  const { report, warnings } = collectWarnings(context.report);
  await assertCreated(context);
  // It destroys nothing, so it plans only once, under the lock.
  const { plan } = await runChange(
    { ...context, report },
    { ...flags, yes: undefined },
    {
      verb: "start",
      secrets: "access",
      plan: async (run) => {
        const found = planStart(run.castle, await findMaintenance(run));
        return { ...found, notes: await checkStartable(run, found.nodes) };
      },
      planWithoutLab: () => ({ ...planStart(context.castle, new Map()), notes: [] }),
      apply: (run, { nodes }) => startNodes(run, nodes, context.env),
    },
  );
  return { nodes: plan.nodes, maintenance: plan.maintenance, warnings };
}

function planStart(castle: Castle, held: Maintenance) {
  const nodes = castle.nodes.filter(({ name }) => !held.has(name));
  return { nodes, maintenance: groupByHost(held), effects: affectNodes("start", nodes) };
}

/** For the commands that start a lab, which may have stopped with its host. @throws CastleError lifecycle/not-raised */
export async function assertCreated(context: CastleContext): Promise<void> {
  await prepareAccessFile(context, "kubeconfig", { lan: true });
}
