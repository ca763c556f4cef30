import { listClaims } from "../../cluster/backup/files/claims.ts";
import { findLevel } from "../../cluster/backup/files/stored-backups.ts";
import { summarizeVolumes } from "../../cluster/backup/volumes/write-backup.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { offerBackupMove } from "../../cluster/backup/location/move-backups.ts";
import { loadCastle } from "../../cluster/config/spec-file.ts";
import {
  backUp,
  previewBackup,
  type VerifyOptions,
  verifyStoredBackup,
  type BackupPreview,
} from "../../features/backup/backup.ts";
import { listBackups } from "../../features/backup/list-backups.ts";
import type { BackupOptions } from "../../cluster/backup/take/take-backup.ts";
import { isVerified, type Verification } from "../../features/backup/verify/verify-backup.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { formatBytes } from "../../support/format.ts";
import { createResult } from "../create-result.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand, formatWarnings, type ResultOf } from "../output.ts";
import { formatTable } from "../table.ts";
import {
  formatClaims,
  formatDrill,
  formatKept,
  formatProofCell,
  formatVerification,
  formatVolumesCell,
  toKeptData,
  toVerificationData,
} from "./backup-output.ts";
import { createClusterCommand } from "../cluster-command.ts";

interface BackupFlags extends BackupOptions, VerifyOptions, FileFlags, OutputFlags {}

type CreateFlags = Omit<BackupFlags, "planDrill" | "noLab"> & { readonly newLocation: boolean };

interface VerifyFlags extends Omit<BackupFlags, "planDrill"> {
  readonly new: boolean;
  readonly apps: boolean;
  readonly from?: string;
}

/** @throws CastleError lifecycle/not-raised, lab/not-running, talos/…, backup/… */
export const backupCastle = createClusterCommand(async (context, flags: CreateFlags) => {
  if (!flags.dryRun && flags.to === undefined) await offerBackupMove(context);
  return createBackup(context, { ...flags, noLab: false }, { verifies: false });
});

/** @throws CastleError command/usage, backup/…; with --new, the same as `backupCastle` */
export const verifyCastleBackup = createCommand(async (context, flags: VerifyFlags, backup?: string) => {
  if (flags.new && (backup ?? flags.from) !== undefined) {
    throw new CastleError("command/usage", {
      message: `--new creates a backup, but ${backup ?? "--from"} selects an existing one`,
      hint: "use only one of them; --to sets the location of a new backup",
    });
  }
  const castleContext = await loadCastle(context, flags.file);
  const { planDrill } = flags.apps ? await import("../../features/rehearsal/drill.ts") : {};
  if (flags.new) return createBackup(castleContext, { ...flags, planDrill }, { verifies: true });
  return verifyExisting(castleContext, { ...flags, planDrill }, backup ?? "newest", flags.from ?? flags.to);
});

type Result = ResultOf<"CastleBackup">;

async function createBackup(
  context: CastleContext,
  flags: BackupFlags,
  { verifies }: { readonly verifies: boolean },
): Promise<Result> {
  const { castle } = context;
  if (flags.dryRun) return formatPreview(context, await previewBackup(context, flags));
  const { backup, isComplete, verification } = await backUp(context, { ...flags, verifies });
  const { storage, name, taken, bytes, objects, removed, volumes, losses } = backup;
  const held = volumes === undefined ? "" : `, and ${summarizeVolumes(volumes)}`;
  const title = `Backup ${name} of cluster ${castle.name}: ${objects} objects, ${formatBytes(bytes)}${held}, in ${storage.description}`;
  const claims = listClaims(volumes);
  const summary = [title, ...formatClaims(claims, { ...volumes, showsPauses: true })].join("\n");
  const data = {
    castle: castle.name,
    place: storage.description,
    name,
    dryRun: false,
    taken: taken.toISOString(),
    bytes,
    objects,
    removed,
    losses,
    claims,
    ...(volumes === undefined ? {} : { volumes }),
  };
  if (verification !== undefined) return addVerification({ data, text: title }, verification);
  const next = isComplete
    ? `Next: castle backup verify${flags.to === undefined ? "" : ` ${storage.description}/${name}`}`
    : `The backup is incomplete${verifies ? " and was not verified" : ""}. Fix the cause, then run the command again`;
  return createResult({ kind: "CastleBackup", data, text: `${summary}\n${next}`, exit: isComplete ? 0 : 3 });
}

async function verifyExisting(
  context: CastleContext,
  flags: BackupFlags,
  backup: string,
  from: string | undefined,
): Promise<Result> {
  const { location, verification } = await verifyStoredBackup(context, backup, { ...flags, from });
  const [name, place] = [location.name, location.storage.description];
  const data = { castle: context.castle.name, place, name, dryRun: flags.dryRun, removed: [] };
  return verification === undefined
    ? createResult({ kind: "CastleBackup", data, text: `This would verify ${name} in ${place}` })
    : addVerification({ data, text: `Backup ${name} in ${place}` }, verification);
}

function addVerification({ data, text }: Pick<Result, "data" | "text">, verification: Verification): Result {
  const { claims, objects } = verification;
  return createResult({
    kind: "CastleBackup",
    data: { ...data, objects, claims, proof: toVerificationData(verification) },
    text: [
      ...formatDrill(verification),
      text,
      ...formatClaims(claims),
      ...formatVerification(verification),
    ].join("\n"),
    exit: isVerified(verification) ? 0 : 3,
  });
}

function formatPreview({ castle }: CastleContext, { storage, name, removed, claims }: BackupPreview): Result {
  return createResult({
    kind: "CastleBackup",
    data: { castle: castle.name, place: storage.description, name, dryRun: true, removed, claims },
    text: [
      `castle backup would write ${name} to ${storage.description}`,
      ...listStorageNodes(castle).map(
        (node) => `  + the volumes on ${node.name} would be written to ${castle.name}.volumes`,
      ),
      ...formatClaims(claims ?? [], { dryRun: true }),
      ...removed.map((old) => `  - ${old} would be deleted`),
    ].join("\n"),
  });
}

interface BackupsFlags extends FileFlags, OutputFlags {
  readonly from?: string;
}

/** @throws CastleError backup/place */
export const showBackups = createCommand(async (context, { file, from }: BackupsFlags) => {
  const { castle, place, backups, newest, kept, losses } = await listBackups(context, file, from);
  const hasPins = backups.some(({ origin }) => origin?.isPinned);
  const hasVolumes = backups.some(({ volumes, origin }) => volumes !== undefined || origin?.hasVolumes);
  const origins = backups.map(({ origin }) =>
    origin === undefined ? "unknown" : `${origin.hypervisor} ${origin.cluster.slice(0, 8)}`,
  );
  const isMixed = new Set(backups.map(({ origin }) => origin?.lineage)).size > 1;
  const header = [
    "BACKUP",
    "TAKEN",
    "SIZE",
    "VERIFIED",
    ...(hasVolumes ? ["VOLUMES"] : []),
    ...(isMixed ? ["ORIGIN"] : []),
    ...(hasPins ? ["PINNED"] : []),
  ];
  const rows = backups.map((backup, index) => [
    backup.name,
    backup.taken.toISOString(),
    formatBytes(backup.bytes),
    formatProofCell(backup),
    ...(hasVolumes ? [formatVolumesCell(backup, backup.missingCopies.length)] : []),
    ...(isMixed ? origins.slice(index, index + 1) : []),
    ...(hasPins ? [backup.origin?.isPinned ? "yes" : "no"] : []),
  ]);
  const claims = formatClaims(newest.claims, newest);
  return createResult({
    kind: "CastleBackups",
    data: {
      castle,
      place,
      backups: backups.map(({ name, taken, bytes, proof, failure, volumes, origin, missingCopies }) => ({
        name,
        taken: taken.toISOString(),
        bytes,
        ...(origin && { origin: { cluster: origin.cluster, hypervisor: origin.hypervisor } }),
        lineage: origin?.lineage,
        parent: origin?.parent?.lineage,
        counter: origin?.counter,
        failed: failure?.failedAt,
        ...(proof === undefined ? {} : { proved: proof.at, level: findLevel({ name, proof }) }),
        ...(volumes === undefined ? {} : { volumes }),
        ...(origin?.isPinned && { pinned: true }),
        ...(missingCopies.length > 0 && { missingSnapshots: missingCopies.map(({ claim }) => claim) }),
      })),
      kept: kept.map(toKeptData),
      losses,
    },
    text:
      rows.length === 0
        ? `${place} has no backup of cluster ${castle}`
        : [
            place,
            formatTable([header, ...rows]),
            ...(claims.length === 0 ? [] : ["Claims of the newest backup:", ...claims]),
            ...formatKept(kept),
            ...formatWarnings(losses),
          ].join("\n"),
  });
});
