import { deleteVolume } from "../../features/volumes/delete-volume.ts";
import { moveVolume } from "../../features/volumes/move-volume.ts";
import { formatBytes } from "../../support/format.ts";
import { createResult } from "../create-result.ts";
import { createClusterCommand } from "../cluster-command.ts";
import type { DeleteFlags, MoveFlags } from "./volumes.ts";

export const remove = createClusterCommand(async (context, flags: DeleteFlags, name: string) => {
  const { dryRun } = flags;
  const { claim, bytes, nodes, what, keepsCopy } = await deleteVolume(context, name, flags);
  return createResult({
    kind: "VolumeDeleted",
    data: { castle: context.castle.name, claim, dryRun, bytes, nodes },
    text: dryRun ? `This would delete ${what}` : `Deleted ${what}${keepsCopy ? "\nNext: castle up" : ""}`,
  });
});

export const move = createClusterCommand(async (context, flags: MoveFlags, name: string) => {
  const { dryRun } = flags;
  const { claim, bytes, from, to, pods, route, question } = await moveVolume(context, name, flags);
  return createResult({
    kind: "VolumeMoved",
    data: { castle: context.castle.name, claim, dryRun, bytes, from, to, pods },
    text: dryRun ? `This would ${question ?? route}` : `${claim} (${formatBytes(bytes)}) is on ${to}`,
  });
});
