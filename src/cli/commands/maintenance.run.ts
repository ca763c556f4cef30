import { prepareAccessFile } from "../../context/access.ts";
import type { CastleContext } from "../../context/context.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { affectNodes } from "../../lifecycle/effects.ts";
import { withClusterAccess } from "../../lifecycle/infrastructure/cluster-access.ts";
import { listMachines } from "../../lifecycle/infrastructure/machines.ts";
import { findMaintenance } from "../../lifecycle/infrastructure/maintenance.ts";
import {
  endMaintenance,
  findHost,
  planMaintenance,
  selectMarkChanges,
  startMaintenance,
} from "../../lifecycle/maintenance/host-maintenance.ts";
import { planReboot, rebootNodes } from "../../lifecycle/maintenance/reboot.ts";
import { assertAllOff } from "../../lifecycle/maintenance/shut-down-node.ts";
import { startNodes, checkStartable } from "../../lifecycle/maintenance/start-nodes.ts";
import { STOP_SHARES, stopCluster } from "../../lifecycle/maintenance/stop.ts";
import { type ChangeFlags, runChange } from "../../operations/change/run-change.ts";
import { formatQuorum } from "../../quorum/quorum-status.ts";
import type { CastleNode, Castle } from "../../spec/castle.ts";
import {
  adviseEndingMaintenance,
  describeMaintenance,
  groupByHost,
  type Maintenance,
} from "../../spec/maintenance.ts";
import { listPhysical } from "../../spec/metal.ts";
import type { BudgetFlags, FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { collectWarnings, createCommand, formatWarnings } from "../output.ts";
import { isFailure } from "../../errors/failure.ts";

interface OperateFlags extends FileFlags, OutputFlags, YesFlags {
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

function listNames(nodes: readonly Pick<CastleNode, "name">[]): string[] {
  return nodes.map(({ name }) => name);
}

function formatList(lines: readonly string[]): string {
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

export const stopCastle = createCommand(
  async (context, { deadline, ...flags }: OperateFlags & { readonly deadline?: number }) => {
    const castleContext = await loadCastle(context, flags.file);
    const { name: castle, nodes: all } = castleContext.castle;
    const order = listNames(
      all.toSorted((one, other) => Number(other.role === "worker") - Number(one.role === "worker")),
    );
    const what = `stop all applications of cluster ${castle}, and shut down ${order.join(", ")}`;
    // performance.now() counts from the start of the process.
    const until = (share: number) => Math.max(0, share * (deadline ?? 0) - performance.now());
    const isUrgent = deadline !== undefined;
    const { result: nodes } = await runChange(
      castleContext,
      { ...flags, yes: flags.yes || isUrgent },
      {
        verb: "stop",
        urgency: {
          limits: isUrgent ? { lock: until(STOP_SHARES.lock), total: until(STOP_SHARES.end) } : undefined,
        },
        plan: async (run) => {
          // So that a UPS hook can be tested. A real run uses whatever still responds.
          if (flags.dryRun) await withClusterAccess(run, () => listMachines(run));
          return { effects: affectNodes("shut-down", all), question: what };
        },
        apply: (run) =>
          stopCluster(run, (phase) => {
            if (isUrgent) return until(STOP_SHARES[phase]);
            return phase === "end" ? Infinity : run.timeout;
          }),
      },
    );
    if (nodes === undefined) {
      return {
        kind: "CastleStopped",
        data: { castle, done: false, nodes: order.map((name) => ({ name })) },
        text: `This would ${what}`,
      };
    }
    assertAllOff(nodes);
    const physical = listNames(listPhysical(castleContext.castle));
    const isConfirmed = nodes.every(
      ({ name, outcome }) => outcome !== "unconfirmed" || physical.includes(name),
    );
    const notes = nodes.flatMap(({ name, outcome, reason }) =>
      outcome === "forced off" || reason !== undefined ? `${name}: ${reason ?? outcome}` : [],
    );
    return {
      kind: "CastleStopped",
      data: { castle, done: true, nodes },
      text: `Cluster ${castle} ${isConfirmed ? "is stopped" : "was shut down, but castle could not confirm that every machine is off"}${formatList(notes)}\nNext: castle start`,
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
