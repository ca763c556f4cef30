import { describeUsualPlace } from "../../cluster/backup/location/folder.ts";
import { moveBackups } from "../../cluster/backup/location/move-backups.ts";
import { createClusterCommand } from "../cluster-command.ts";
import { createResult } from "../create-result.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";

interface MoveFlags extends FileFlags, OutputFlags {
  readonly dryRun: boolean;
}

/** @throws CastleError backup/place, lifecycle/locked */
export const runMove = createClusterCommand(async (context, { dryRun }: MoveFlags) => {
  const { from, to } = await moveBackups(context, dryRun);
  const place = from === undefined ? describeUsualPlace(context) : to;
  return createResult({
    kind: "BackupsMoved",
    data: { castle: context.castle.name, place, from, dryRun },
    text:
      from === undefined
        ? `Nothing to move: backups go to ${place}`
        : `${dryRun ? "This would move" : "Moved"} ${from} to ${place}`,
  });
});
