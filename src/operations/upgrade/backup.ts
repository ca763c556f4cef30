import type { BackupLocation } from "../../context/backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { asSubsteps } from "../../journal/step.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import { describeMissing } from "../../volumes/write-backup.ts";
import { explainUnverifiable, isVerified, verifyBackup } from "../verify/verify-backup.ts";
import { takeBackup } from "../backup/take-backup.ts";
import type { BackupTools } from "./options.ts";

/** Creates and verifies the pre-upgrade backup. */
export function createBackupTools(
  context: CastleContext,
  { noProve, timeout }: { readonly noProve: boolean; readonly timeout?: number | undefined },
): BackupTools {
  let location: BackupLocation | undefined;
  return {
    take: async (run) => {
      location = await takeCompleteBackup(context, run);
      return { detail: `${location.name} in ${location.storage.description}` };
    },
    explainUnverified: async ({ castle }) =>
      noProve ? "--no-prove" : explainUnverifiable({ ...context, castle }),
    verify: async ({ castle, report, signal }) => {
      if (location === undefined) throw new Error("a backup is taken before it is verified");
      const verifying = { ...context, castle, report: asSubsteps("proof", report), signal };
      return assertVerified(verifying, location, timeout);
    },
  };
}

/** @throws CastleError lifecycle/upgrade-blocked if a volume could not be read */
export async function takeCompleteBackup(context: CastleContext, run: CastleRun): Promise<BackupLocation> {
  const { storage, name, fileKey, volumes } = await takeBackup(context, {}, run);
  if (volumes === undefined || volumes.missing.length === 0) return { storage, name, fileKey };
  throw new CastleError("lifecycle/upgrade-blocked", {
    message: `Nothing was changed, because the backup ${name} is missing ${volumes.missing.map(describeMissing).join("; ")}`,
    hint: "fix the cause, check it with castle backup, then run the command again",
  });
}

/** @throws CastleError lifecycle/upgrade-blocked */
async function assertVerified(
  context: CastleContext,
  location: BackupLocation,
  timeout: number | undefined,
): Promise<{ detail: string }> {
  const verification = await verifyBackup(context, { installTools: false, timeout }, location);
  const { same, missing, changed } = verification.difference;
  const limit =
    verification.excluded.length === 0 ? "" : `; it lacks the data of ${verification.excluded.join(", ")}`;
  if (isVerified(verification)) return { detail: `${same} of ${same} objects restored${limit}` };
  const volumes = (verification.volumes?.failed ?? []).map(
    ({ claim, reason }) => `; volume ${claim}: ${reason}`,
  );
  throw new CastleError("lifecycle/upgrade-blocked", {
    message: `Nothing was changed, because the backup ${location.name} could not be fully restored: ${missing.length} objects are missing and ${changed.length} differ${volumes.join("")}`,
    hint: "castle backup --prove takes a new backup and lists the objects; --no-prove upgrades without verification",
  });
}
