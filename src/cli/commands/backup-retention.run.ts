import { keepsAll } from "../../cluster/backup/files/retention.ts";
import { setPinned } from "../../features/backup/pin-backup.ts";
import { pruneBackups, type PruneOptions } from "../../features/backup/prune-backups.ts";
import { confirm } from "../confirm.ts";
import { createResult } from "../create-result.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { formatKept, toKeptData } from "./backup-output.ts";
import { createClusterCommand } from "../cluster-command.ts";

/** @throws CastleError as `pruneBackups` */
export const runPrune = createClusterCommand(
  async (context, flags: PruneOptions & FileFlags & OutputFlags) => {
    const { dryRun } = flags;
    const { storage, retention, plan, released, deleted, losses, snapshots } = await pruneBackups(
      context,
      flags,
      (what) => confirm(context, flags.yes, what),
    );
    const waiting = released.filter(({ snapshot }) => !plan.expired.includes(snapshot));
    const text = [
      dryRun
        ? `castle backup prune would delete the unused volume data in ${storage.description}`
        : `Pruned ${storage.description}`,
      ...plan.removed.map((name) => `  - ${name} ${dryRun ? "would be" : "was"} deleted`),
      ...losses.map((loss) => `  - ${dryRun ? "it would" : "as agreed:"} ${loss}`),
      ...waiting.map(
        ({ claim, backup }) => `  ~ the released snapshot of ${claim} stays as long as ${backup}`,
      ),
      ...(plan.unjudged.length > 0
        ? [`  ~ ${plan.unjudged.length} backups are skipped; castle backup list shows their origin`]
        : []),
      ...(keepsAll(retention) ? ["No backup expires without --keep or another rule"] : []),
      ...formatKept(plan.kept),
    ];
    const data = {
      castle: context.castle.name,
      place: storage.description,
      dryRun,
      removed: [...plan.removed, ...deleted],
      released: released.map(toKeptData),
      kept: plan.kept.map(toKeptData),
      snapshots,
    };
    return createResult({ kind: "BackupsPruned", data, text: text.join("\n") });
  },
);

type PinFlags = FileFlags & OutputFlags & { readonly from?: string };

export function createPinCommand(isPinned: boolean): (flags: PinFlags, backup: string) => Promise<void> {
  return createClusterCommand(async (context, { from }: PinFlags, wanted: string) => {
    const { storage, name } = await setPinned(context, wanted, { from, isPinned });
    return createResult({
      kind: "BackupPinned",
      data: { castle: context.castle.name, place: storage.description, name, pinned: isPinned },
      text: isPinned
        ? `${name} and its volumes are kept until you run: castle backup unpin ${name}`
        : `${name} expires like any other backup`,
    });
  });
}
