import { prepareAccessFile } from "../../context/access.ts";
import { changeCastle, changeCastleUrgently, inspectCastle } from "../../operations/change/change-castle.ts";
import type { CastleContext } from "../../context/context.ts";
import { requireInfrastructure } from "../../context/infrastructure.ts";
import { loadCastle } from "../../context/spec-file.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { withClusterAccess } from "../../lifecycle/infrastructure/cluster-access.ts";
import { listMachines } from "../../lifecycle/infrastructure/machines.ts";
import { findMaintenance } from "../../lifecycle/infrastructure/maintenance.ts";
import {
  endMaintenance,
  findHost,
  planMaintenance,
  startMaintenance,
} from "../../lifecycle/maintenance/host-maintenance.ts";
import { planReboot, rebootNodes } from "../../lifecycle/maintenance/reboot.ts";
import { assertAllOff, type NodeShutdown } from "../../lifecycle/maintenance/shut-down-node.ts";
import { startNodes } from "../../lifecycle/maintenance/start-nodes.ts";
import { STOP_SHARES, stopCluster } from "../../lifecycle/maintenance/stop.ts";
import { formatQuorum } from "../../quorum/quorum-status.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { known } from "../../spec/known.ts";
import {
  adviseEndingMaintenance,
  describeMaintenance,
  groupByHost,
  type Maintenance,
} from "../../spec/maintenance.ts";
import { confirm } from "../confirm.ts";
import type { BudgetFlags, FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { collectWarnings, createCommand, formatWarnings } from "../output.ts";

interface OperateFlags extends FileFlags, OutputFlags, YesFlags {
  readonly dryRun: boolean;
  /** Milliseconds. */
  readonly timeout?: number;
}

/** Plans without a lock. It starts no lab. @throws CastleError lifecycle/not-raised, lab/not-running */
async function inspect<T>(context: CastleContext, plan: (run: CastleRun) => Promise<T>): Promise<T> {
  await requireInfrastructure(context);
  return inspectCastle(context, {}, (run) => withClusterAccess(known(run), () => plan(known(run))));
}

/** For the commands that start a lab, which may have stopped with its host. @throws CastleError lifecycle/not-raised */
async function assertCreated(context: CastleContext): Promise<void> {
  await prepareAccessFile(context, "kubeconfig", { lan: true });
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
    const plan = await inspect(castleContext, (run) => planMaintenance(run, name));
    const { host, quorum, outages } = plan;
    const nodes = listNames(plan.nodes);
    const stopping = formatList(outages.map(({ workload, reason }) => `${workload}: ${reason}`));
    const done = !flags.dryRun && nodes.length > 0;
    if (done) {
      if (outages.length > 0)
        await confirm(context, flags.yes, `stop these workloads:${stopping}\nuntil ${host} is back`);
      await changeCastle(castleContext, { verb: "maintenance start", timeout: flags.timeout }, async (run) =>
        startMaintenance({ ...run, ignoredBudgets: flags.ignoreBudgets }, await planMaintenance(run, name)),
      );
    }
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
  const { host, nodes: found } = flags.dryRun
    ? await inspect(castleContext, (run) => findHost(run, name))
    : await changeCastle(
        { ...castleContext, report },
        { verb: "maintenance end", timeout: flags.timeout },
        async (run) => {
          const plan = await findHost(run, name);
          if (plan.nodes.length > 0) await endMaintenance(run, plan, context.env);
          return plan;
        },
      );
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
    const { notes, ...plan } = await inspect(castleContext, (run) => planReboot(run, names));
    if (!flags.dryRun) for (const message of notes) context.report({ type: "warning", message });
    const nodes = listNames(
      flags.dryRun
        ? plan.nodes
        : await changeCastle(castleContext, { verb: "reboot", timeout: flags.timeout }, async (run) =>
            rebootNodes(
              { ...run, ignoredBudgets: flags.ignoreBudgets },
              (await planReboot(run, names)).nodes,
            ),
          ),
    );
    return {
      kind: "NodesRebooted",
      data: { castle: castleContext.castle.name, done: !flags.dryRun, nodes, notes },
      text: flags.dryRun
        ? `This would drain and restart, one at a time: ${nodes.join(", ")}${formatList(notes)}`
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
    if (flags.dryRun) {
      // The same access that a real run needs, so that a UPS hook can be tested.
      await inspect(castleContext, listMachines);
      return {
        kind: "CastleStopped",
        data: { castle, done: false, nodes: order.map((name) => ({ name })) },
        text: `This would ${what}`,
      };
    }
    await requireInfrastructure(castleContext);
    let nodes: readonly NodeShutdown[];
    if (deadline === undefined) {
      await confirm(context, flags.yes, what);
      nodes = await changeCastle(castleContext, { verb: "stop", timeout: flags.timeout }, (run) =>
        stopCluster(run, (phase) => (phase === "end" ? Infinity : run.timeout)),
      );
    } else {
      // performance.now() counts from the start of the process.
      const until = (share: number) => Math.max(0, share * deadline - performance.now());
      const limits = { lock: until(STOP_SHARES.lock), total: until(STOP_SHARES.end) };
      nodes = await changeCastleUrgently(castleContext, "stop", limits, (run) =>
        stopCluster(run, (phase) => until(STOP_SHARES[phase])),
      );
    }
    assertAllOff(nodes);
    const notes = nodes.flatMap(({ name, outcome, reason }) =>
      outcome === "forced off" || reason !== undefined ? `${name}: ${reason ?? outcome}` : [],
    );
    return {
      kind: "CastleStopped",
      data: { castle, done: true, nodes },
      text: `Cluster ${castle} is stopped${formatList(notes)}\nNext: castle start`,
    };
  },
);

export const startCastle = createCommand(async (context, flags: OperateFlags) => {
  const castleContext = await loadCastle(context, flags.file);
  const castle = castleContext.castle.name;
  const { report, warnings } = collectWarnings(context.report);
  await assertCreated(castleContext);
  const start = async (run: CastleRun | undefined) => {
    const held: Maintenance = run === undefined ? new Map() : await findMaintenance(run);
    const nodes = (run ?? castleContext).castle.nodes.filter(({ name }) => !held.has(name));
    if (!flags.dryRun) await startNodes(known(run), nodes, context.env);
    return { nodes: listNames(nodes), maintenance: groupByHost(held) };
  };
  const { nodes, maintenance } = flags.dryRun
    ? await inspectCastle(castleContext, {}, start)
    : await changeCastle({ ...castleContext, report }, { verb: "start", timeout: flags.timeout }, start);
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
