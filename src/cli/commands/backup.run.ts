import type { BackupVolumes } from "../../backup/contents.ts";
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
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { formatBytes } from "../../support/format.ts";
import { describeMissing, summarizeVolumes } from "../../volumes/write-backup.ts";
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
  readonly timeout?: number;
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
  const { name, taken, bytes, objects, removed, volumes } = await createBackup(run);
  const held = volumes === undefined ? "" : `, and ${summarizeVolumes(volumes)}`;
  const summary = [
    `Backup ${name} of cluster ${castle.name}: ${objects} objects, ${formatBytes(bytes)}${held}, in ${storage.description}`,
    ...listOmitted(volumes),
  ].join("\n");
  const data = {
    castle: castle.name,
    place: storage.description,
    name,
    dryRun: false,
    taken: taken.toISOString(),
    bytes,
    objects,
    removed,
    ...(volumes === undefined ? {} : { volumes }),
  };
  if (volumes !== undefined && volumes.missing.length > 0) {
    const next = `The backup is incomplete${flags.prove ? " and was not verified" : ""}. Fix the cause, then run the command again`;
    return { kind: "CastleBackup", data, text: `${summary}\n${next}`, exit: 3 };
  }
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

function listOmitted(volumes: BackupVolumes | undefined): readonly string[] {
  if (volumes === undefined) return [];
  return [
    ...volumes.foreign.map(
      ({ claim, storageClass }) => `  - does not include ${claim} (storage class ${storageClass || "none"})`,
    ),
    ...volumes.missing.map((missing) => `  ✗ missing ${describeMissing(missing)}`),
  ];
}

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
      ...listStorageNodes(castle).map(
        (node) => `  + the volumes on ${node.name} would be written to ${castle.name}.volumes`,
      ),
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
  const hasVolumes = backups.some(({ volumes }) => volumes !== undefined);
  const header = ["BACKUP", "TAKEN", "SIZE", "VERIFIED", ...(hasVolumes ? ["VOLUMES"] : [])];
  const rows = backups.map(({ name, taken, bytes, proof, volumes }) => [
    name,
    taken.toISOString(),
    formatBytes(bytes),
    proof?.at ?? "not verified",
    ...(hasVolumes ? [volumes === undefined ? "none" : summarizeVolumes(volumes)] : []),
  ]);
  return {
    kind: "CastleBackups",
    data: {
      castle,
      place: storage.description,
      backups: backups.map(({ name, taken, bytes, proof, volumes }) => ({
        name,
        taken: taken.toISOString(),
        bytes,
        ...(proof === undefined ? {} : { proved: proof.at }),
        ...(volumes === undefined ? {} : { volumes }),
      })),
    },
    text:
      rows.length === 0
        ? `${storage.description} has no backup of cluster ${castle}`
        : [storage.description, formatTable([header, ...rows])].join("\n"),
  };
});
