import { buildCommand } from "@stricli/core";
import {
  aliases,
  fileFlag,
  installToolsFlag,
  outputFlag,
  parseWholeNumber,
  switchFlag,
  timeoutFlag,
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
  throw new Error(`${text} would keep no backup`);
}

export const backupCommand = buildCommand({
  docs: {
    brief: "Back up etcd, volumes, secrets and the spec, encrypted",
    fullDescription:
      "Reads etcd from its most advanced member, checks its hash, and writes it with the secrets, castle.yaml and all versions into one file, encrypted for this user's age identity. Volumes go into a restic repository beside it: exit code 3 if one could not be read. PLACE is a folder or s3://BUCKET/PREFIX; by default backup.to of the spec, else NAME.backups beside the spec. --keep and --keep-days delete older backups, but never the newest one or the newest proved one. --prove restores the backup into a throwaway castle in a lab on this machine and compares every object: exit code 3 if one differs.",
  },
  parameters: {
    flags: {
      ...fileFlag,
      ...outputFlag,
      ...installToolsFlag,
      ...timeoutFlag,
      to: placeFlag("Location of the backup: a folder or s3://BUCKET/PREFIX"),
      keep: countFlag("Number of the newest backups to keep"),
      keepDays: countFlag("Number of days to keep backups"),
      prove: switchFlag("Restore the backup into a throwaway castle and compare every object"),
      dryRun: switchFlag("Show what would be written and deleted, and change nothing"),
    },
    aliases,
  },
  loader: async () => (await import("./backup.run.ts")).backupCastle,
});

export const backupsCommand = buildCommand({
  docs: {
    brief: "List the castle's backups, newest first, with those that were proved",
    fullDescription:
      "Lists the backups by their file names, so no key is needed. PLACE is a folder or s3://BUCKET/PREFIX.",
  },
  parameters: {
    flags: {
      ...fileFlag,
      ...outputFlag,
      from: placeFlag("Location of the backups (default: backup.to of the spec)"),
    },
    aliases,
  },
  loader: async () => (await import("./backup.run.ts")).listBackups,
});
