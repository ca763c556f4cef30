import { buildCommand } from "@stricli/core";
import {
  aliases,
  fileFlag,
  installToolsFlag,
  outputFlag,
  parseWholeNumber,
  switchFlag,
  machineTimeoutFlag,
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

export const backupCommand = buildCommand({
  docs: {
    brief: "Create an encrypted backup of etcd, volumes and secrets",
    fullDescription:
      "Takes a snapshot from the most up-to-date etcd member and checks its hash. Writes it to one file, together with the secrets, castle.yaml and all versions, encrypted for your age identity. Volumes are stored in a restic repository next to that file.\n\nPLACE is a folder or s3://BUCKET/PREFIX. It defaults to backup.to in castle.yaml, or else NAME.backups next to castle.yaml. --keep and --keep-days delete older backups, but only this cluster's own, and never the newest one or the newest verified one. --prove restores the backup into a temporary cluster in a lab on this machine and compares every object. --verify does that with an existing backup, and takes no new one. Without root or Linux, or with --no-lab, both check only the archive, the snapshot and the volumes' data.\n\nExit code 3 if a volume could not be read or a restored object differs.",
  },
  parameters: {
    flags: {
      ...fileFlag,
      ...outputFlag,
      ...installToolsFlag,
      ...machineTimeoutFlag,
      to: placeFlag("Location of the backup: a folder or s3://BUCKET/PREFIX"),
      keep: countFlag("Number of recent backups to keep"),
      keepDays: countFlag("Number of days to keep backups"),
      prove: switchFlag("Verify the backup, in a temporary cluster if possible"),
      verify: {
        ...placeFlag("Only verify this existing backup: a name, a file, or newest"),
        placeholder: "BACKUP",
      },
      noLab: switchFlag("Verify only the data, without a temporary cluster or disk space"),
      dryRun: switchFlag("Only show what would be written and deleted"),
    },
    aliases,
  },
  loader: async () => (await import("./backup.run.ts")).backupCastle,
});

export const backupsCommand = buildCommand({
  docs: {
    brief: "List backups, newest first, and show which are verified",
    fullDescription:
      "Lists the backups by their file names, so no key is needed. PLACE is a folder or s3://BUCKET/PREFIX.",
  },
  parameters: {
    flags: {
      ...fileFlag,
      ...outputFlag,
      from: placeFlag("Location of the backups (default: backup.to in castle.yaml)"),
    },
    aliases,
  },
  loader: async () => (await import("./backup.run.ts")).listBackups,
});
