import { offerBackupMove } from "../../cluster/backup/location/move-backups.ts";
import type { Castle } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";
import { listPhysical } from "../../spec/metal.ts";
import { createResult } from "../create-result.ts";
import { createClusterCommand } from "../cluster-command.ts";
import { describeDisks, type DownOutcome, runDown } from "../../features/reset/run-down.ts";
import type { DownDisk } from "../../features/reset/documents.ts";
import type { DownFlags } from "./down.ts";

export const deleteCastle = createClusterCommand(async (context, flags: DownFlags) => {
  const { castle } = context;
  if (!flags.dryRun && !flags.yes) await offerBackupMove(context);
  const outcome = await runDown(context, flags);
  const { state, machines, extraDisks, keptDisks, deletedDisks } = outcome;
  const keptMachines = listPhysical(castle).map(({ name }) => name);
  return createResult({
    kind: "CastleGone",
    data: {
      castle: castle.name,
      machines,
      extraDisks,
      keptDisks: keptDisks.map(toDiskData),
      deletedDisks: deletedDisks.map(toDiskData),
      ...(keptMachines.length > 0 && { keptMachines }),
      ...(flags.dryRun && state !== "already-down" && { dryRun: true }),
    },
    text: formatOutcome(castle, outcome, keptMachines),
  });
});

function formatOutcome(castle: Castle, outcome: DownOutcome, keptMachines: readonly string[]): string {
  const physical = `Kept: the physical machines ${keptMachines.join(", ")}, with their configuration and data. To wipe them: castle reset`;
  if (outcome.state === "only-physical")
    return `Cluster ${castle.name} has no machine that castle can delete\n${physical}`;
  if (outcome.state === "planned") return `This would ${outcome.question}`;
  const { state, machines, keptDisks, deletedDisks, hasLabContent } = outcome;
  const deleted = machines.length === 0 ? "it had no machines" : `${machines.join(", ")} deleted`;
  const lab = getLab(castle)?.lab;
  const lines = [`Cluster ${castle.name} is down${state === "already-down" ? " already" : `: ${deleted}`}`];
  if (deletedDisks.length > 0) lines.push(`Deleted: ${describeDisks(deletedDisks)}`);
  if (keptDisks.length > 0)
    lines.push(`Kept: ${describeDisks(keptDisks)}. To delete all volumes: castle down --delete-volumes`);
  if (keptMachines.length > 0) lines.push(physical);
  if (hasLabContent)
    lines.push(`Kept: the lab's images and Git repositories. To delete them: castle lab down ${lab}`);
  return lines.join("\n");
}

function toDiskData({ node, host, volume, size }: DownDisk): DownDisk {
  return { node, host, volume, size };
}
