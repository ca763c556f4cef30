import { formatQuorum } from "../../cluster/infrastructure/quorum/quorum-status.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { adviseEndingMaintenance, describeMaintenance } from "../../spec/maintenance.ts";
import { createResult } from "../create-result.ts";
import type { BudgetFlags } from "../flags.ts";
import { createClusterCommand } from "../cluster-command.ts";
import { formatWarnings } from "../output.ts";
import { runMaintenanceEnd, runMaintenanceStart } from "../../features/maintenance/run-maintenance.ts";
import { runReboot } from "../../features/maintenance/run-reboot.ts";
import { runStart } from "../../features/maintenance/run-start.ts";
import type { OperateFlags } from "./maintenance.ts";

export function listNames(nodes: readonly Pick<CastleNode, "name">[]): string[] {
  return nodes.map(({ name }) => name);
}

export function formatList(lines: readonly string[]): string {
  return lines.map((line) => `\n  - ${line}`).join("");
}

export const startHostMaintenance = createClusterCommand(
  async (context, flags: OperateFlags & BudgetFlags, name: string) => {
    const { host, done, quorum, outages, ...outcome } = await runMaintenanceStart(context, flags, name);
    const nodes = listNames(outcome.nodes);
    const stopping = formatList(outages.map(({ workload, reason }) => `${workload}: ${reason}`));
    const lines = [
      done
        ? `${host} is in maintenance: ${nodes.join(", ")} shut down`
        : `This would drain and shut down ${nodes.join(", ")} on ${host}`,
      `etcd without it: ${formatQuorum(quorum)}`,
      outages.length === 0 ? "No application depends on this host" : `Stopped until it is back:${stopping}`,
      ...(done ? [`Next: work on the host, then run castle maintenance end ${host}`] : []),
    ];
    return createResult({
      kind: "MaintenanceStarted",
      data: { castle: context.castle.name, host, done, nodes, quorum, outages },
      text: nodes.length === 0 ? `${host} has no node of cluster ${context.castle.name}` : lines.join("\n"),
    });
  },
);

export const endHostMaintenance = createClusterCommand(async (context, flags: OperateFlags, name: string) => {
  const { host, nodes: found, done, warnings } = await runMaintenanceEnd(context, flags, name);
  const [castle, nodes] = [context.castle.name, listNames(found)];
  const outcome = flags.dryRun
    ? `This would start and uncordon ${nodes.join(", ")} on ${host}`
    : `${host} is in service: ${nodes.join(", ")} Ready`;
  return createResult({
    kind: "MaintenanceEnded",
    data: { castle, host, done, nodes, warnings },
    text: [
      nodes.length === 0 ? `${host} has no node of cluster ${castle}` : outcome,
      ...formatWarnings(warnings),
    ].join("\n"),
  });
});

export const rebootCastle = createClusterCommand(
  async (context, flags: OperateFlags & BudgetFlags, ...names: string[]) => {
    const { nodes: restarted, notes } = await runReboot(context, flags, names);
    const nodes = listNames(restarted);
    return createResult({
      kind: "NodesRebooted",
      data: { castle: context.castle.name, done: !flags.dryRun, nodes, notes },
      text: flags.dryRun
        ? `This would drain and restart, one at a time: ${nodes.join(", ")}`
        : `Restarted ${nodes.join(", ")}`,
    });
  },
);

export const startCastle = createClusterCommand(async (context, flags: OperateFlags) => {
  const castle = context.castle.name;
  const { nodes: started, maintenance, warnings } = await runStart(context, flags);
  const nodes = listNames(started);
  return createResult({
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
  });
});
