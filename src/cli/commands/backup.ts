import { defineCommand, defineRoutes } from "../define-command.ts";
import {
  argument,
  clusterFlags,
  dryRunFlag,
  installToolsFlag,
  machineTimeoutFlag,
  optionalArgument,
  parsedFlag,
  parseWholeNumber,
  switchFlag,
  textFlag,
  yesFlag,
  type OptionalFlag,
} from "../flags.ts";

/** A folder or an S3 address. */
export function placeFlag(brief: string): OptionalFlag<string> {
  return textFlag("PLACE", brief);
}

function countFlag(brief: string) {
  return parsedFlag("N", brief, parsePositive);
}

/** @throws Error that stricli shows */
function parsePositive(text: string): number {
  const number = parseWholeNumber(text);
  if (number >= 1) return number;
  throw new Error(`${text} would not keep any backups`);
}

const retentionFlags = {
  keep: countFlag("Number of recent backups to keep"),
  keepDays: countFlag("Number of days to keep backups"),
  keepDaily: parsedFlag("N", "Number of days whose last backup is kept", parseWholeNumber),
  keepWeekly: parsedFlag("N", "Number of weeks whose last backup is kept", parseWholeNumber),
  keepMonthly: parsedFlag("N", "Number of months whose last backup is kept", parseWholeNumber),
} as const;
const locationFlag = placeFlag("Location of the backups (default: backup.to in castle.yaml)");
const commonFlags = { ...clusterFlags, ...installToolsFlag, ...machineTimeoutFlag } as const;

const createCommand = defineCommand({
  brief: "Create an encrypted backup of etcd, volumes and secrets",
  fullDescription:
    "Takes a snapshot from the most up-to-date etcd member and checks its hash. Writes it to one file, together with the secrets, castle.yaml and all versions, encrypted for your age identity. Volumes are stored in a restic repository next to that file.\n\nPLACE is a folder, or an s3:// or sftp:// address. It defaults to backup.to in castle.yaml, or else ~/.local/share/castle/backups/NAME. The --keep flags override those keys of castle.yaml. They delete older backups, but only this cluster's own, and never the newest one or the newest verified one.\n\nExit code 3 if a volume could not be read.",
  flags: {
    ...commonFlags,
    to: placeFlag("Location of the backup: a folder, or an s3:// or sftp:// address"),
    ...retentionFlags,
    newLocation: switchFlag("Confirm a location that lacks the cluster's last backup"),
    dryRun: switchFlag("Only show what would be written and deleted"),
  },
  loader: async () => (await import("./backup.run.ts")).backupCastle,
});

const verifyCommand = defineCommand({
  brief: "Verify that a backup can be restored",
  fullDescription:
    "Restores the backup into a temporary cluster in a lab on this machine, and compares every object and volume. Without root or Linux, or with --no-lab, checks only the archive, the snapshot and the volumes' data. Your cluster is not changed. --new first creates a backup, as castle backup does, and verifies that one; the --keep flags apply only then.\n\nExit code 3 if a volume is missing or a restored object differs. With --apps, also if an application does not start with its data.",
  positional: [
    optionalArgument("BACKUP", "A name from castle backup list, a file or its address, or newest (default)"),
  ],
  flags: {
    ...commonFlags,
    from: locationFlag,
    noLab: switchFlag("Verify only the data, without a temporary cluster or disk space"),
    apps: switchFlag("Also start the applications with their data, on an isolated twin of the cluster"),
    new: switchFlag("Create a backup, and verify it"),
    to: placeFlag("With --new: location of the backup"),
    ...retentionFlags,
    ...dryRunFlag,
  },
  loader: async () => (await import("./backup.run.ts")).verifyCastleBackup,
});

const listCommand = defineCommand({
  brief: "List backups, newest first, and show which are verified",
  fullDescription:
    "Lists the backups by their file names, so no key is needed. PLACE is a folder, or an s3:// or sftp:// address.",
  flags: { ...clusterFlags, from: locationFlag },
  loader: async () => (await import("./backup.run.ts")).showBackups,
});

const pruneCommand = defineCommand({
  brief: "Delete expired backups, and free their space",
  fullDescription:
    "Applies the retention rules without taking a backup, and deletes the volume data that no snapshot needs. Works in a full location, and without a running cluster.\n\nNothing is deleted unless what remains passes a check. A claim's last snapshot is kept, and so are those from before a loss. --release gives up a claim's earlier snapshots, and asks first.",
  flags: {
    ...clusterFlags,
    to: locationFlag,
    ...retentionFlags,
    release: textFlag("CLAIM", "Give up the kept snapshots of this claim"),
    ...dryRunFlag,
    ...yesFlag,
  },
  loader: async () => (await import("./backup-retention.run.ts")).runPrune,
});

const moveCommand = defineCommand({
  brief: "Move the backups out of the checkout",
  fullDescription:
    "Moves the folder NAME.backups from next to castle.yaml, where git clean deletes it, to ~/.local/share/castle/backups/NAME. Does nothing if castle.yaml has backup.to. After an interruption, run it again.",
  flags: { ...clusterFlags, ...dryRunFlag },
  loader: async () => (await import("./backup-move.run.ts")).runMove,
});

function buildPinCommand(isPinned: boolean, brief: string, fullDescription: string) {
  return defineCommand({
    brief,
    fullDescription,
    positional: [argument("BACKUP", "A name from castle backup list, or newest")],
    flags: { ...clusterFlags, from: locationFlag },
    loader: async () => (await import("./backup-retention.run.ts")).createPinCommand(isPinned),
  });
}

const claimFlags = {
  ...clusterFlags,
  backup: textFlag(
    "BACKUP",
    "A name from castle backup list, or a file or its address (default: the newest with this claim)",
  ),
  from: locationFlag,
} as const;
const claim = argument("CLAIM", "NAMESPACE/CLAIM, or CLAIM if that is unique");
const path = argument("PATH", "A file or folder, from the top of the claim");

const filesCommand = defineCommand({
  brief: "List a claim's files in a backup",
  fullDescription:
    "Needs no running cluster. With --from or a backup's file, it needs only your age identity.",
  positional: [claim, { ...path, optional: true }],
  flags: { ...claimFlags, recursive: switchFlag("Also list the contents of folders") },
  loader: async () => (await import("./backup-files.run.ts")).showFiles,
});

const extractCommand = defineCommand({
  brief: "Copy a file or folder from a backup to this computer",
  fullDescription:
    "Creates the file or folder under its own name in FOLDER. The path . is the whole claim. Never replaces anything. Needs no running cluster. With --from or a backup's file, it needs only your age identity.",
  positional: [claim, path, optionalArgument("FOLDER", "Default: the current folder")],
  flags: { ...claimFlags, ...dryRunFlag },
  loader: async () => (await import("./backup-files.run.ts")).runExtract,
});

export const backupRoutes = defineRoutes({
  docs: { brief: "Create, verify, read or prune encrypted backups", hideRoute: { create: true } },
  routes: {
    create: createCommand,
    list: listCommand,
    verify: verifyCommand,
    files: filesCommand,
    extract: extractCommand,
    prune: pruneCommand,
    move: moveCommand,
    pin: buildPinCommand(
      true,
      "Keep a backup permanently",
      "Retention keeps the backup and its volumes until you unpin it.",
    ),
    unpin: buildPinCommand(
      false,
      "Let a pinned backup expire",
      "The next backup or prune deletes it if it has expired.",
    ),
  },
  defaultCommand: "create",
});
