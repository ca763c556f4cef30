import { keepsAll } from "../../cluster/backup/files/retention.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { setPinned } from "../../features/backup/pin-backup.ts";
import { pruneBackups, type PruneOptions } from "../../features/backup/prune-backups.ts";
import { confirm } from "../confirm.ts";
import { createResult } from "../create-result.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand } from "../output.ts";
import { formatKept, toKeptData } from "./backup-output.ts";

/** @throws CastleError as `pruneBackups` */
export const runPrune = createCommand(async (context, flags: PruneOptions & FileFlags & OutputFlags) => {
  const { dryRun } = flags;
  const castleContext = await loadCastle(context, flags.file);
  const { storage, retention, plan, released, deleted, losses, snapshots } = await pruneBackups(
    castleContext,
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
    ...waiting.map(({ claim, backup }) => `  ~ the released snapshot of ${claim} stays as long as ${backup}`),
    ...plan.keptWhole.map((name) => `  ~ ${name} has expired, but stays with its kept snapshot`),
    ...(plan.unjudged.length > 0
      ? [`  ~ ${plan.unjudged.length} backups are skipped; castle backup list shows their origin`]
      : []),
    ...(keepsAll(retention) ? ["No backup expires without --keep or --keep-days"] : []),
    ...formatKept(plan.kept),
  ];
  const data = {
    castle: castleContext.castle.name,
    place: storage.description,
    dryRun,
    removed: [...plan.removed, ...deleted],
    released: released.map(toKeptData),
    kept: plan.kept.map(toKeptData),
    snapshots,
  };
  return createResult({ kind: "BackupsPruned", data, text: text.join("\n") });
});

function createPinCommand(isPinned: boolean) {
  return createCommand(
    async (context, { file, from }: FileFlags & OutputFlags & { readonly from?: string }, wanted: string) => {
      const loaded = await loadCastle(context, file);
      const castle = loaded.castle.name;
      const { storage, name } = await setPinned(loaded, wanted, { from, isPinned });
      return createResult({
        kind: "BackupPinned",
        data: { castle, place: storage.description, name, pinned: isPinned },
        text: isPinned
          ? `${name} and its volumes are kept until you run: castle backup unpin ${name}`
          : `${name} expires like any other backup`,
      });
    },
  );
}

export const pinBackup = createPinCommand(true);
export const unpinBackup = createPinCommand(false);
