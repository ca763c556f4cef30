import { loadCastle } from "../../cluster/context/spec-file.ts";
import { deleteVolume } from "../../features/volumes/delete-volume.ts";
import { moveVolume } from "../../features/volumes/move-volume.ts";
import { formatBytes } from "../../support/format.ts";
import { createResult } from "../create-result.ts";
import { createCommand } from "../output.ts";
import type { DeleteFlags, MoveFlags } from "./volumes.ts";

export const remove = createCommand(async (context, flags: DeleteFlags, name: string) => {
  const { file, dryRun } = flags;
  const castleContext = await loadCastle(context, file);
  const { claim, bytes, nodes, what, keepsCopy } = await deleteVolume(castleContext, name, flags);
  return createResult({
    kind: "VolumeDeleted",
    data: { castle: castleContext.castle.name, claim, dryRun, bytes, nodes },
    text: dryRun ? `This would delete ${what}` : `Deleted ${what}${keepsCopy ? "\nNext: castle up" : ""}`,
  });
});

export const move = createCommand(async (context, flags: MoveFlags, name: string) => {
  const { file, dryRun } = flags;
  const castleContext = await loadCastle(context, file);
  const { claim, bytes, from, to, pods, route, question } = await moveVolume(castleContext, name, flags);
  return createResult({
    kind: "VolumeMoved",
    data: { castle: castleContext.castle.name, claim, dryRun, bytes, from, to, pods },
    text: dryRun ? `This would ${question ?? route}` : `${claim} (${formatBytes(bytes)}) is on ${to}`,
  });
});
