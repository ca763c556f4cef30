import { backupFileName } from "../../backup/file-name.ts";
import type { Retention } from "../../backup/retention.ts";
import { readBackups } from "../../backup/stored-backups.ts";
import { openBackupStorage } from "../../context/backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { requireInfrastructure } from "../../context/infrastructure.ts";
import { loadUserIdentity, openSecretStore } from "../../context/secret-store.ts";
import { loadCastle } from "../../context/spec-file.ts";
import { type BackupRun, createBackup, previewRetention } from "../../lifecycle/backup/create-backup.ts";
import type { Castle } from "../../spec/castle.ts";
import { formatBytes } from "../../support/format.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand, type ResultOf } from "../output.ts";
import { formatTable } from "../table.ts";
import { formatProof, isProved, proveInThrowawayLab, toProofData } from "./backup-proof.ts";

interface BackupFlags extends FileFlags, OutputFlags {
  readonly to?: string;
  readonly keep?: number;
  readonly keepDays?: number;
  readonly prove: boolean;
  readonly dryRun: boolean;
  readonly installTools: boolean;
  /** Milliseconds. */
  readonly timeout: number;
}

/** @throws CastleError lifecycle/not-raised, lab/not-running, talos/…, backup/… */
export const backupCastle = createCommand(async (context, flags: BackupFlags) => {
  const castleContext = await loadCastle(context, flags.file);
  const { castle, text: spec, report, now, signal } = castleContext;
  const storage = openBackupStorage(castleContext, flags.to);
  const retention = resolveRetention(castle, flags);
  if (flags.dryRun) return previewBackup(castleContext, { storage, retention });
  const run: BackupRun = {
    castle,
    infrastructure: await requireInfrastructure(castleContext),
    store: openSecretStore(castleContext, report),
    spec,
    identity: await loadUserIdentity(context),
    storage,
    retention,
    report,
    now,
    signal,
  };
  const { name, taken, bytes, objects, removed } = await createBackup(run);
  const summary = `Backup ${name} of castle ${castle.name}: ${objects} objects, ${formatBytes(bytes)}, in ${storage.description}`;
  const data = {
    castle: castle.name,
    place: storage.description,
    name,
    dryRun: false,
    taken: taken.toISOString(),
    bytes,
    objects,
    removed,
  };
  if (!flags.prove) return { kind: "CastleBackup", data, text: `${summary}\nNext: castle backup --prove` };
  const proof = await proveInThrowawayLab(castleContext, flags, { storage, name });
  const proved = isProved(proof);
  return {
    kind: "CastleBackup",
    data: { ...data, proof: toProofData(proof, proved) },
    text: [summary, ...formatProof(proof, proved)].join("\n"),
    exit: proved ? 0 : 3,
  };
});

function resolveRetention({ backup }: Castle, { keep, keepDays }: BackupFlags): Retention {
  const count = keep ?? backup?.keep;
  const days = keepDays ?? backup?.keepDays;
  return { ...(count === undefined ? {} : { count }), ...(days === undefined ? {} : { days }) };
}

async function previewBackup(
  { castle, now }: CastleContext,
  { storage, retention }: Pick<BackupRun, "storage" | "retention">,
): Promise<ResultOf<"CastleBackup">> {
  const name = backupFileName({ castle: castle.name, taken: now() });
  const removed = await previewRetention({ castle, storage, retention, now });
  return {
    kind: "CastleBackup",
    data: { castle: castle.name, place: storage.description, name, dryRun: true, removed },
    text: [
      `castle backup would write ${name} to ${storage.description}`,
      ...removed.map((old) => `  - ${old} would be deleted`),
    ].join("\n"),
  };
}

interface BackupsFlags extends FileFlags, OutputFlags {
  readonly from?: string;
}

/** @throws CastleError backup/place */
export const listBackups = createCommand(async (context, { file, from }: BackupsFlags) => {
  const castleContext = await loadCastle(context, file);
  const { name: castle } = castleContext.castle;
  const storage = openBackupStorage(castleContext, from);
  const backups = await readBackups(storage, castle);
  const rows = backups.map(({ name, taken, bytes, proof }) => [
    name,
    taken.toISOString(),
    formatBytes(bytes),
    proof?.at ?? "not proved",
  ]);
  return {
    kind: "CastleBackups",
    data: {
      castle,
      place: storage.description,
      backups: backups.map(({ name, taken, bytes, proof }) => ({
        name,
        taken: taken.toISOString(),
        bytes,
        ...(proof === undefined ? {} : { proved: proof.at }),
      })),
    },
    text:
      rows.length === 0
        ? `${storage.description} holds no backup of castle ${castle}`
        : [storage.description, formatTable([["BACKUP", "TAKEN", "SIZE", "PROVED"], ...rows])].join("\n"),
  };
});
