import { completeBackups } from "../../cluster/backup/files/complete-backups.ts";
import { describeSize } from "../../cluster/backup/files/copies.ts";
import { keepsAll } from "../../cluster/backup/files/retention.ts";
import { formatOrigin, readBackups, storeVerified } from "../../cluster/backup/files/stored-backups.ts";
import { addStoredAccess, findBackup } from "../../cluster/context/backups.ts";
import { loadUserIdentity, openSecretStore } from "../../cluster/context/secret-store.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { type PruneOptions, planPrune } from "../../features/backup/prune-backups.ts";
import { confirm } from "../confirm.ts";
import type { FileFlags, OutputFlags, YesFlags } from "../flags.ts";
import { createCommand } from "../output.ts";
import { formatKept, toKeptData } from "./backup-output.ts";

interface PruneFlags extends PruneOptions, FileFlags, OutputFlags, YesFlags {
  readonly dryRun: boolean;
}

/** @throws CastleError lifecycle/needs-yes, and as `planPrune` */
export const pruneBackups = createCommand(async (context, flags: PruneFlags) => {
  const { dryRun } = flags;
  const castleContext = await loadCastle(context, flags.file);
  const { storage, retention, plan, released, deleted, apply } = await planPrune(castleContext, flags);
  const losses = [
    ...released.map(
      (copy) =>
        `give up ${describeSize(copy)} of ${copy.claim} from ${copy.taken}, which may be the last copy of that data`,
    ),
    ...deleted.map((name) => `delete the volumes of ${name}, whose file is gone`),
  ];
  const changes = [...losses, ...plan.removed.map((name) => `delete ${name}`)];
  // Like `castle backup`, it applies the retention rules without a question.
  if (!dryRun && losses.length > 0) await confirm(context, flags.yes, changes.join(",\n  and "));
  const snapshots = dryRun ? undefined : await apply();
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
  return { kind: "BackupsPruned", data, text: text.join("\n") };
});

function createPinCommand(isPinned: boolean) {
  return createCommand(
    async (context, { file, from }: FileFlags & OutputFlags & { readonly from?: string }, wanted: string) => {
      const loaded = await loadCastle(context, file);
      const castle = loaded.castle.name;
      const withAccess = from === undefined ? await addStoredAccess(loaded, openSecretStore(loaded)) : loaded;
      const { storage, name } = await findBackup(withAccess, wanted, from);
      const listed = (await readBackups(storage, castle)).filter((one) => one.name === name);
      const [backup] =
        listed.length === 0 || listed[0]?.origin !== undefined
          ? listed
          : await completeBackups(storage, listed, {
              identity: await loadUserIdentity(loaded, name),
              saves: true,
            });
      if (backup?.origin === undefined) {
        throw new CastleError(backup === undefined ? "backup/not-found" : "backup/key", {
          message:
            backup === undefined
              ? `${storage.description} has no backup of cluster ${castle} named ${name}`
              : `${name} has no record of its origin, and this identity does not open it`,
          hint: "castle backup list shows the names; use --from PLACE for another location",
        });
      }
      await storeVerified(storage, ...formatOrigin(name, { ...backup.origin, isPinned }));
      return {
        kind: "BackupPinned",
        data: { castle, place: storage.description, name, pinned: isPinned },
        text: isPinned
          ? `${name} and its volumes are kept until you run: castle backup unpin ${name}`
          : `${name} expires like any other backup`,
      };
    },
  );
}

export const pinBackup = createPinCommand(true);
export const unpinBackup = createPinCommand(false);
