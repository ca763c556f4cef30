import { listClaims } from "../../cluster/backup/files/claims.ts";
import { listCopies, listLosses } from "../../cluster/backup/files/copies.ts";
import { parseBackupName } from "../../cluster/backup/files/file-name.ts";
import { isSameOrigin } from "../../cluster/backup/files/origin.ts";
import { planRetention } from "../../cluster/backup/files/retention.ts";
import { readBackups } from "../../cluster/backup/files/stored-backups.ts";
import {
  type BackupLocation,
  findBackup,
  findBackupFile,
  openBackupStorage,
  openStorageAt,
} from "../../cluster/context/backups.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { formatBytes } from "../../support/format.ts";
import { summarizeVolumes } from "../../cluster/backup/volumes/write-backup.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand, formatWarnings, type ResultOf } from "../output.ts";
import {
  formatClaims,
  formatKept,
  toKeptData,
  formatProofCell,
  formatVerification,
  formatVolumesCell,
  toVerificationData,
} from "./backup-output.ts";
import { formatTable } from "../table.ts";
import { isVerified, verifyBackup } from "../../features/backup/verify/verify-backup.ts";
import { resolve } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { exists } from "../../support/exists.ts";
import type { Context } from "../context.ts";
import { type BackupOptions, planBackup, takeBackup } from "../../features/backup/take-backup.ts";
import { previewClaims } from "../../features/backup/preview-claims.ts";

interface BackupFlags extends BackupOptions, FileFlags, OutputFlags {
  readonly noLab: boolean;
  readonly dryRun: boolean;
  readonly installTools: boolean;
  /** Milliseconds. */
  readonly timeout?: number;
}

interface CreateFlags extends BackupFlags {
  readonly prove: boolean;
  readonly verify?: string;
}

interface VerifyFlags extends BackupFlags {
  readonly new: boolean;
  readonly from?: string;
}

/** @throws CastleError lifecycle/not-raised, lab/not-running, talos/…, backup/… */
export const backupCastle = createCommand(async (context, flags: CreateFlags) => {
  const castleContext = await loadCastle(context, flags.file);
  if (flags.verify !== undefined) return verifyExisting(castleContext, flags, flags.verify, flags.to);
  if (flags.noLab && !flags.prove) {
    throw new CastleError("command/usage", {
      message: "--no-lab applies only to castle backup verify",
      hint: "castle backup verify --new --no-lab",
    });
  }
  return createBackup(castleContext, flags, { verifies: flags.prove });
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
  if (flags.new) return createBackup(castleContext, flags, { verifies: true });
  return verifyExisting(castleContext, flags, backup ?? "newest", flags.from ?? flags.to);
});

async function createBackup(
  castleContext: CastleContext,
  flags: BackupFlags,
  { verifies }: { readonly verifies: boolean },
): Promise<ResultOf<"CastleBackup">> {
  const { castle } = castleContext;
  if (flags.dryRun) return previewBackup(castleContext, flags);
  const { storage, name, fileKey, taken, bytes, objects, removed, volumes, losses } = await takeBackup(
    castleContext,
    flags,
  );
  const held = volumes === undefined ? "" : `, and ${summarizeVolumes(volumes)}`;
  const title = `Backup ${name} of cluster ${castle.name}: ${objects} objects, ${formatBytes(bytes)}${held}, in ${storage.description}`;
  const claims = listClaims(volumes);
  const summary = [title, ...formatClaims(claims, volumes)].join("\n");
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
  if (volumes !== undefined && volumes.missing.length > 0) {
    const next = `The backup is incomplete${verifies ? " and was not verified" : ""}. Fix the cause, then run the command again`;
    return { kind: "CastleBackup", data, text: `${summary}\n${next}`, exit: 3 };
  }
  if (!verifies)
    return {
      kind: "CastleBackup",
      data,
      text: `${summary}\nNext: castle backup verify${flags.to === undefined ? "" : ` ${storage.description}/${name}`}`,
    };
  return addVerification(castleContext, flags, { storage, name, fileKey }, { data, text: title });
}

async function addVerification(
  context: CastleContext,
  flags: BackupFlags,
  location: BackupLocation,
  { data, text }: Pick<ResultOf<"CastleBackup">, "data" | "text">,
): Promise<ResultOf<"CastleBackup">> {
  const withoutLab = flags.noLab ? "You passed --no-lab" : undefined;
  const verification = await verifyBackup(context, { ...flags, withoutLab }, location);
  const { claims, objects } = verification;
  return {
    kind: "CastleBackup",
    data: { ...data, objects, claims, proof: toVerificationData(verification) },
    text: [text, ...formatClaims(claims), ...formatVerification(verification)].join("\n"),
    exit: isVerified(verification) ? 0 : 3,
  };
}

async function verifyExisting(
  context: Context & CastleContext,
  flags: BackupFlags,
  backup: string,
  place: string | undefined,
): Promise<ResultOf<"CastleBackup">> {
  const location = (await findBackupFile(context, backup)) ?? (await findBackup(context, backup, place));
  const { name, storage } = location;
  const data = {
    castle: context.castle.name,
    place: storage.description,
    name,
    dryRun: flags.dryRun,
    removed: [],
  };
  if (flags.dryRun)
    return { kind: "CastleBackup", data, text: `This would verify ${name} in ${storage.description}` };
  return addVerification(context, flags, location, {
    data,
    text: `Backup ${name} in ${storage.description}`,
  });
}

async function previewBackup(
  context: CastleContext,
  options: BackupOptions,
): Promise<ResultOf<"CastleBackup">> {
  const { castle } = context;
  const { storage, name, removed } = await planBackup(context, options);
  const claims = await previewClaims(context);
  return {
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
  };
}

interface BackupsFlags extends FileFlags, OutputFlags {
  readonly from?: string;
}

/** @throws CastleError backup/place */
export const listBackups = createCommand(async (context, { file, from }: BackupsFlags) => {
  const { castle, storage } = await openListing(context, file, from);
  const backups = await readBackups(storage, castle);
  const copies = await listCopies(storage, castle, backups);
  const kept = backups
    .flatMap(({ origin }) => origin ?? [])
    .filter((origin, index, all) => all.findIndex((one) => isSameOrigin(one, origin)) === index)
    .flatMap((writer) => planRetention(backups, { writer, retention: {}, now: context.now() }, copies).kept);
  const listGone = (name: string | undefined) =>
    copies.filter((copy) => copy.backup === name && copy.isMissing);
  const losses = listLosses(copies, backups[0]?.name);
  const hasPins = backups.some(({ origin }) => origin?.isPinned);
  const hasVolumes = backups.some(({ volumes, origin }) => volumes !== undefined || origin?.hasVolumes);
  const origins = backups.map(({ origin }) =>
    origin === undefined ? "unknown" : `${origin.hypervisor} ${origin.cluster.slice(0, 8)}`,
  );
  const isMixed = new Set(origins).size > 1;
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
    ...(hasVolumes ? [formatVolumesCell(backup, listGone(backup.name).length)] : []),
    ...(isMixed ? origins.slice(index, index + 1) : []),
    ...(hasPins ? [backup.origin?.isPinned ? "yes" : "no"] : []),
  ]);
  const gone = listGone(backups[0]?.name);
  const claims = formatClaims(
    listClaims(backups[0]?.volumes).filter(({ claim }) =>
      gone.every((copy) => copy.claim !== claim && !copy.covers?.includes(claim)),
    ),
    {
      missing: [
        ...(backups[0]?.volumes?.missing ?? []),
        ...gone.map((copy) => ({ ...copy, reason: `${castle}.volumes lacks its snapshot` })),
      ],
    },
  );
  return {
    kind: "CastleBackups",
    data: {
      castle,
      place: storage.description,
      backups: backups.map(({ name, taken, bytes, proof, volumes, origin }) => ({
        name,
        taken: taken.toISOString(),
        bytes,
        ...(origin && { origin: { cluster: origin.cluster, hypervisor: origin.hypervisor } }),
        ...(proof === undefined ? {} : { proved: proof.at, level: proof.level ?? "cluster" }),
        ...(volumes === undefined ? {} : { volumes }),
        ...(origin?.isPinned && { pinned: true }),
        ...(listGone(name).length > 0 && { missingSnapshots: listGone(name).map(({ claim }) => claim) }),
      })),
      kept: kept.map(toKeptData),
      losses,
    },
    text:
      rows.length === 0
        ? `${storage.description} has no backup of cluster ${castle}`
        : [
            storage.description,
            formatTable([header, ...rows]),
            ...(claims.length === 0 ? [] : ["Claims of the newest backup:", ...claims]),
            ...formatKept(kept),
            ...formatWarnings(losses),
          ].join("\n"),
  };
});

/** With --from, a missing castle.yaml is no obstacle: the files have the cluster's name. */
async function openListing(context: Context, file: string, from: string | undefined) {
  if (from === undefined || (await exists(resolve(context.cwd, file)))) {
    const castleContext = await loadCastle(context, file);
    return { castle: castleContext.castle.name, storage: openBackupStorage(castleContext, from) };
  }
  const storage = openStorageAt(context, from, context.cwd);
  const names = new Set((await storage.list()).flatMap(({ name }) => parseBackupName(name)?.castle ?? []));
  const [castle] = names;
  if (castle !== undefined && names.size === 1) return { castle, storage };
  throw new CastleError("backup/not-found", {
    message: `${storage.description} has ${castle === undefined ? "no backups" : `backups of several clusters: ${[...names].join(", ")}`}`,
    hint: "check the location, or select a cluster with -f FILE",
  });
}
