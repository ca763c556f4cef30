import type { ChangeFlags } from "../../cluster/change/change.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { affectNodes } from "../../cluster/infrastructure/effects.ts";
import {
  endMaintenance,
  findHost,
  planMaintenance,
  selectMarkChanges,
  startMaintenance,
} from "./host-maintenance.ts";
import { checkStartable } from "./start-nodes.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import { collectWarnings, type Warning } from "../../support/journal/warnings.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { assertCreated } from "./run-start.ts";
import type { Outage } from "./documents.ts";
import type { QuorumStatus } from "../../cluster/infrastructure/quorum/quorum-status.ts";
import type { CastleNode } from "../../spec/castle.ts";

export interface StartedMaintenance {
  readonly host: string;
  readonly nodes: readonly CastleNode[];
  readonly quorum: QuorumStatus;
  readonly outages: readonly Outage[];
  readonly done: boolean;
}

/** `castle maintenance start`. */
export async function runMaintenanceStart(
  context: CastleContext,
  flags: ChangeFlags,
  name: string,
): Promise<StartedMaintenance> {
  const outcome = await runChange(context, flags, {
    verb: "maintenance start",
    plan: async (run) => {
      const plan = await planMaintenance(run, name);
      const stopping = plan.outages.map(({ workload, reason }) => `\n  - ${workload}: ${reason}`).join("");
      return {
        ...plan,
        effects: [
          ...affectNodes("tag", await selectMarkChanges(run, plan.nodes, true)),
          ...affectNodes("drain", plan.nodes),
          ...affectNodes("shut-down", plan.nodes),
        ],
        question:
          stopping === "" ? undefined : `stop these workloads:${stopping}\nuntil ${plan.host} is back`,
      };
    },
    apply: async (run, plan) => plan.nodes.length > 0 && startMaintenance(run, plan),
  });
  const { host, nodes, quorum, outages } = outcome.plan;
  return { host, nodes, quorum, outages, done: outcome.done && nodes.length > 0 };
}

export interface EndedMaintenance {
  readonly host: string;
  readonly nodes: readonly CastleNode[];
  readonly warnings: readonly Warning[];
  readonly done: boolean;
}

/** `castle maintenance end`. */
export async function runMaintenanceEnd(
  context: CastleContext,
  flags: ChangeFlags,
  name: string,
): Promise<EndedMaintenance> {
  const { report, warnings } = collectWarnings(context.report);
  await assertCreated(context);
  // It destroys nothing, so it plans only once, under the lock.
  const outcome = await runChange(
    { ...context, report },
    { ...flags, yes: undefined },
    {
      verb: "maintenance end",
      secrets: "access",
      plan: async (run) => {
        const plan = await findHost(run, name);
        const marked = await selectMarkChanges(run, plan.nodes, false);
        // The guard for marks covers their machines, and explains how to give up a lost host.
        const notes = await checkStartable(run, plan.nodes).catch((error: unknown) => {
          if (marked.length === 0 || !isFailure(error)) throw error;
          return [`${error.message}. The marks are removed anyway.`];
        });
        return {
          ...plan,
          notes,
          effects: [...affectNodes("tag", marked), ...affectNodes("start", plan.nodes)] as const,
        };
      },
      planWithoutLab: () => {
        const nodes = context.castle.nodes.filter((node) => node.host.toLowerCase() === name.toLowerCase());
        return { host: name, nodes, isInMaintenance: true, notes: [], effects: affectNodes("start", nodes) };
      },
      apply: async (run, plan) => plan.nodes.length > 0 && endMaintenance(run, plan, context.env),
    },
  );
  const { host, nodes } = outcome.plan;
  return { host, nodes, warnings, done: !flags.dryRun && nodes.length > 0 };
}
