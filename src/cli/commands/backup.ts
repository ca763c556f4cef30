import { buildCommand, buildRouteMap } from "@stricli/core";
import type { CommandLine } from "../context.ts";
import {
  aliases,
  aliasesWithYes,
  dryRunFlag,
  fileFlag,
  formerFlag,
  formerSwitch,
  installToolsFlag,
  optionalText,
  outputFlag,
  parseWholeNumber,
  switchFlag,
  machineTimeoutFlag,
  yesFlag,
} from "../flags.ts";

/** A folder or an S3 address. */
export function placeFlag(brief: string) {
  return { kind: "parsed", parse: String, brief, placeholder: "PLACE", optional: true } as const;
}

function countFlag(brief: string) {
  return { kind: "parsed", parse: parsePositive, brief, placeholder: "N", optional: true } as const;
}

/** @throws Error that stricli shows */
function parsePositive(text: string): number {
  const number = parseWholeNumber(text);
  if (number >= 1) return number;
  throw new Error(`${text} would not keep any backups`);
}

const commonFlags = { ...fileFlag, ...outputFlag, ...installToolsFlag, ...machineTimeoutFlag } as const;

const createCommand = buildCommand({
  docs: {
    brief: "Create an encrypted backup of etcd, volumes and secrets",
    fullDescription:
      "Takes a snapshot from the most up-to-date etcd member and checks its hash. Writes it to one file, together with the secrets, castle.yaml and all versions, encrypted for your age identity. Volumes are stored in a restic repository next to that file.\n\nPLACE is a folder, or an s3:// or sftp:// address. It defaults to backup.to in castle.yaml, or else NAME.backups next to castle.yaml. --keep and --keep-days delete older backups, but only this cluster's own, and never the newest one or the newest verified one.\n\nExit code 3 if a volume could not be read.",
  },
  parameters: {
    flags: {
      ...commonFlags,
      to: placeFlag("Location of the backup: a folder, or an s3:// or sftp:// address"),
      keep: countFlag("Number of recent backups to keep"),
      keepDays: countFlag("Number of days to keep backups"),
      dryRun: switchFlag("Only show what would be written and deleted"),
      prove: formerSwitch("castle backup verify --new"),
      verify: formerFlag(optionalText, "castle backup verify BACKUP"),
      noLab: formerSwitch("castle backup verify --no-lab"),
    },
    aliases,
  },
  loader: async () => (await import("./backup.run.ts")).backupCastle,
});

const verifyCommand = buildCommand({
  docs: {
    brief: "Verify that a backup can be restored",
    fullDescription:
      "Restores the backup into a temporary cluster in a lab on this machine, and compares every object and volume. Without root or Linux, or with --no-lab, checks only the archive, the snapshot and the volumes' data. Your cluster is not changed. --new first creates a backup, as castle backup does, and verifies that one.\n\nExit code 3 if a volume is missing or a restored object differs. With --apps, also if an application does not start with its data.",
  },
  parameters: {
    positional: {
      kind: "tuple",
      parameters: [
        {
          brief: "A name from castle backup list, a file or its address, or newest (default)",
          placeholder: "BACKUP",
          parse: String,
          optional: true,
        },
      ],
    },
    flags: {
      ...commonFlags,
      from: placeFlag("Location of the backups (default: backup.to in castle.yaml)"),
      noLab: switchFlag("Verify only the data, without a temporary cluster or disk space"),
      apps: switchFlag("Also start the applications with their data, on an isolated twin of the cluster"),
      new: switchFlag("Create a backup, and verify it"),
      to: placeFlag("With --new: location of the backup"),
      keep: countFlag("With --new: number of recent backups to keep"),
      keepDays: countFlag("With --new: number of days to keep backups"),
      ...dryRunFlag,
    },
    aliases,
  },
  loader: async () => (await import("./backup.run.ts")).verifyCastleBackup,
});

export const backupListCommand = buildCommand({
  docs: {
    brief: "List backups, newest first, and show which are verified",
    fullDescription:
      "Lists the backups by their file names, so no key is needed. PLACE is a folder, or an s3:// or sftp:// address.",
  },
  parameters: {
    flags: {
      ...fileFlag,
      ...outputFlag,
      from: placeFlag("Location of the backups (default: backup.to in castle.yaml)"),
    },
    aliases,
  },
  loader: async () => (await import("./backup.run.ts")).showBackups,
});

const pruneCommand = buildCommand({
  docs: {
    brief: "Delete expired backups, and free their space",
    fullDescription:
      "Applies the retention rules without taking a backup, and deletes the volume data that no snapshot needs. Works in a full location, and without a running cluster.\n\nIf a claim has lost most of its data or was deleted, its last full snapshot is kept. --release gives up that snapshot, and asks first.",
  },
  parameters: {
    flags: {
      ...fileFlag,
      ...outputFlag,
      to: placeFlag("Location of the backups (default: backup.to in castle.yaml)"),
      keep: countFlag("Number of recent backups to keep"),
      keepDays: countFlag("Number of days to keep backups"),
      release: { ...placeFlag("Give up the kept snapshots of this claim"), placeholder: "CLAIM" },
      ...dryRunFlag,
      ...yesFlag,
    },
    aliases: aliasesWithYes,
  },
  loader: async () => (await import("./backup-retention.run.ts")).runPrune,
});

function buildPinCommand(name: "pinBackup" | "unpinBackup", brief: string, fullDescription: string) {
  const backup = { brief: "A name from castle backup list, or newest", placeholder: "BACKUP", parse: String };
  return buildCommand({
    docs: { brief, fullDescription },
    parameters: {
      positional: { kind: "tuple", parameters: [backup] },
      flags: {
        ...fileFlag,
        ...outputFlag,
        from: placeFlag("Location of the backups (default: backup.to in castle.yaml)"),
      },
      aliases,
    },
    loader: async () => (await import("./backup-retention.run.ts"))[name],
  });
}

const claimFlags = {
  ...fileFlag,
  ...outputFlag,
  backup: {
    ...placeFlag(
      "A name from castle backup list, or a file or its address (default: the newest with this claim)",
    ),
    placeholder: "BACKUP",
  },
  from: placeFlag("Location of the backups (default: backup.to in castle.yaml)"),
} as const;
const claim = { brief: "NAMESPACE/CLAIM, or CLAIM if that is unique", placeholder: "CLAIM", parse: String };
const path = { brief: "A file or folder, from the top of the claim", placeholder: "PATH", parse: String };

const filesCommand = buildCommand({
  docs: {
    brief: "List a claim's files in a backup",
    fullDescription:
      "Needs no running cluster. With --from or a backup's file, it needs only your age identity.",
  },
  parameters: {
    positional: { kind: "tuple", parameters: [claim, { ...path, optional: true }] },
    flags: { ...claimFlags, recursive: switchFlag("Also list the contents of folders") },
    aliases,
  },
  loader: async () => (await import("./backup-files.run.ts")).showFiles,
});

const extractCommand = buildCommand({
  docs: {
    brief: "Copy a file or folder from a backup to this computer",
    fullDescription:
      "Creates the file or folder under its own name in FOLDER. The path . is the whole claim. Never replaces anything. Needs no running cluster. With --from or a backup's file, it needs only your age identity.",
  },
  parameters: {
    positional: {
      kind: "tuple",
      parameters: [
        claim,
        path,
        { ...path, brief: "Default: the current folder", placeholder: "FOLDER", optional: true },
      ],
    },
    flags: { ...claimFlags, ...dryRunFlag },
    aliases,
  },
  loader: async () => (await import("./backup-files.run.ts")).runExtract,
});

export const backupRoutes = buildRouteMap<string, CommandLine>({
  docs: { brief: "Create, verify, read or prune encrypted backups", hideRoute: { create: true } },
  routes: {
    create: createCommand,
    list: backupListCommand,
    verify: verifyCommand,
    files: filesCommand,
    extract: extractCommand,
    prune: pruneCommand,
    pin: buildPinCommand(
      "pinBackup",
      "Keep a backup permanently",
      "Retention keeps the backup and its volumes until you unpin it.",
    ),
    unpin: buildPinCommand(
      "unpinBackup",
      "Let a pinned backup expire",
      "The next backup or prune deletes it if it has expired.",
    ),
  },
  defaultCommand: "create",
});
