import type { ChangeFlags } from "../../cluster/change/change.ts";
import { prepareAccessFile } from "../../cluster/context/access.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { affectNodes } from "../../cluster/infrastructure/effects.ts";
import { findMaintenance } from "../../cluster/infrastructure/maintenance.ts";
import {
  endMaintenance,
  findHost,
  planMaintenance,
  selectMarkChanges,
  startMaintenance,
} from "../../features/maintenance/host-maintenance.ts";
import { planReboot, rebootNodes } from "../../features/maintenance/reboot.ts";
import { startNodes, checkStartable } from "../../features/maintenance/start-nodes.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import { formatQuorum } from "../../cluster/infrastructure/quorum/quorum-status.ts";
import type { CastleNode, Castle } from "../../spec/castle.ts";
import {
  adviseEndingMaintenance,
  describeMaintenance,
  groupByHost,
  type Maintenance,
} from "../../spec/maintenance.ts";
import type { BudgetFlags, FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { collectWarnings, createCommand, formatWarnings } from "../output.ts";
import { isFailure } from "../../support/errors/failure.ts";

export interface OperateFlags extends FileFlags, OutputFlags, YesFlags {
  readonly dryRun: boolean;
  /** Milliseconds. */
  readonly timeout?: number;
}

/** For the commands that start a lab, which may have stopped with its host. @throws CastleError lifecycle/not-raised */
async function assertCreated(context: CastleContext): Promise<void> {
  await prepareAccessFile(context, "kubeconfig", { lan: true });
}

/** These commands destroy nothing, so they plan only once, under the lock. */
function withoutQuestion(flags: OperateFlags & BudgetFlags): ChangeFlags {
  return { ...flags, yes: undefined };
}

export function listNames(nodes: readonly Pick<CastleNode, "name">[]): string[] {
  return nodes.map(({ name }) => name);
}

export function formatList(lines: readonly string[]): string {
  return lines.map((line) => `\n  - ${line}`).join("");
}

export const startHostMaintenance = createCommand(
  async (context, flags: OperateFlags & BudgetFlags, name: string) => {
    const castleContext = await loadCastle(context, flags.file);
    const outcome = await runChange(castleContext, flags, {
      verb: "maintenance start",
      plan: async (run) => {
        const plan = await planMaintenance(run, name);
        const stopping = formatList(plan.outages.map(({ workload, reason }) => `${workload}: ${reason}`));
        return {
          ...plan,
          stopping,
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
    const { host, quorum, outages, stopping } = outcome.plan;
    const nodes = listNames(outcome.plan.nodes);
    const done = outcome.done && nodes.length > 0;
    const lines = [
      done
        ? `${host} is in maintenance: ${nodes.join(", ")} shut down`
        : `This would drain and shut down ${nodes.join(", ")} on ${host}`,
      `etcd without it: ${formatQuorum(quorum)}`,
      outages.length === 0 ? "No application depends on this host" : `Stopped until it is back:${stopping}`,
      ...(done ? [`Next: work on the host, then run castle maintenance end ${host}`] : []),
    ];
    return {
      kind: "MaintenanceStarted",
      data: { castle: castleContext.castle.name, host, done, nodes, quorum, outages },
      text:
        nodes.length === 0 ? `${host} has no node of cluster ${castleContext.castle.name}` : lines.join("\n"),
    };
  },
);

export const endHostMaintenance = createCommand(async (context, flags: OperateFlags, name: string) => {
  const castleContext = await loadCastle(context, flags.file);
  const { report, warnings } = collectWarnings(context.report);
  await assertCreated(castleContext);
  const {
    plan: { host, nodes: found },
  } = await runChange({ ...castleContext, report }, withoutQuestion(flags), {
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
      const nodes = castleContext.castle.nodes.filter(
        (node) => node.host.toLowerCase() === name.toLowerCase(),
      );
      return { host: name, nodes, isInMaintenance: true, notes: [], effects: affectNodes("start", nodes) };
    },
    apply: async (run, plan) => plan.nodes.length > 0 && endMaintenance(run, plan, context.env),
  });
  const [castle, nodes] = [castleContext.castle.name, listNames(found)];
  const outcome = flags.dryRun
    ? `This would start and uncordon ${nodes.join(", ")} on ${host}`
    : `${host} is in service: ${nodes.join(", ")} Ready`;
  return {
    kind: "MaintenanceEnded",
    data: { castle, host, done: !flags.dryRun && nodes.length > 0, nodes, warnings },
    text: [
      nodes.length === 0 ? `${host} has no node of cluster ${castle}` : outcome,
      ...formatWarnings(warnings),
    ].join("\n"),
  };
});

export const rebootCastle = createCommand(
  async (context, flags: OperateFlags & BudgetFlags, ...names: string[]) => {
    const castleContext = await loadCastle(context, flags.file);
    const outcome = await runChange(castleContext, withoutQuestion(flags), {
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
    });
    const { notes } = outcome.plan;
    const nodes = listNames(outcome.result ?? outcome.plan.nodes);
    return {
      kind: "NodesRebooted",
      data: { castle: castleContext.castle.name, done: !flags.dryRun, nodes, notes },
      text: flags.dryRun
        ? `This would drain and restart, one at a time: ${nodes.join(", ")}`
        : `Restarted ${nodes.join(", ")}`,
    };
  },
);

function planStart(castle: Castle, held: Maintenance) {
  const nodes = castle.nodes.filter(({ name }) => !held.has(name));
  return { nodes, maintenance: groupByHost(held), effects: affectNodes("start", nodes) };
}

export const startCastle = createCommand(async (context, flags: OperateFlags) => {
  const castleContext = await loadCastle(context, flags.file);
  const castle = castleContext.castle.name;
  const { report, warnings } = collectWarnings(context.report);
  await assertCreated(castleContext);
  const { plan } = await runChange({ ...castleContext, report }, withoutQuestion(flags), {
    verb: "start",
    secrets: "access",
    plan: async (run) => {
      const found = planStart(run.castle, await findMaintenance(run));
      return { ...found, notes: await checkStartable(run, found.nodes) };
    },
    planWithoutLab: () => ({ ...planStart(castleContext.castle, new Map()), notes: [] }),
    apply: (run, { nodes }) => startNodes(run, nodes, context.env),
  });
  const [nodes, { maintenance }] = [listNames(plan.nodes), plan];
  return {
    kind: "CastleStarted",
    data: { castle, done: !flags.dryRun, nodes, maintenance, warnings },
    text: [
      flags.dryRun
        ? `This would start those of ${nodes.join(", ")} that are off`
        : `Cluster ${castle} is running: ${nodes.join(", ")} Ready`,
      ...(maintenance.length === 0
        ? []
        : [`${describeMaintenance(maintenance)}. Next: ${adviseEndingMaintenance(maintenance)}`]),
      ...formatWarnings(warnings),
    ].join("\n"),
  };
});
