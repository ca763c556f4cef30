import { describeLack, listClaims } from "../../cluster/backup/files/claims.ts";
import { describeDatabases } from "../../cluster/backup/verify/verify-databases.ts";
import type { BackupLocation } from "../../cluster/backup/find-backups.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { findRestic } from "../../cluster/tools/programs.ts";
import { collectProblems } from "../../cluster/hypervisor/preflight.ts";
import type { Castle } from "../../spec/castle.ts";
import { previewClaims } from "../backup/preview-claims.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { asSubsteps } from "../../support/journal/step.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import { describeMissing } from "../../cluster/backup/volumes/write-backup.ts";
import {
  explainNoReadyLab,
  isVerified,
  type Verification,
  verifyBackup,
} from "../backup/verify/verify-backup.ts";
import { takeBackup } from "../../cluster/backup/take/take-backup.ts";
import type { BackupTools } from "./options.ts";
import type { BackupSummary } from "./documents.ts";
import type { BackupVolumes } from "../../formats/backup/contents.ts";
import type { Secret } from "../../support/secret.ts";
import type { BackupStorage } from "../../clients/storage/storage.ts";

/** Creates and verifies the pre-upgrade backup. `summarize` describes it, or in a dry run predicts it. */
export function createBackupTools(
  context: CastleContext,
  { noVerify, timeout }: { readonly noVerify: boolean; readonly timeout?: number | undefined },
): BackupTools & { summarize(castle: Castle, dryRun: boolean): Promise<BackupSummary | undefined> } {
  let taken: CompleteBackup | undefined;
  let summary: BackupSummary | undefined;
  const skipped = noVerify ? "--no-verify" : undefined;
  return {
    take: async (run) => {
      taken = await takeCompleteBackup(context, run);
      const claims = listClaims(taken.volumes);
      const needsRestic = !noVerify && claims.some(({ state }) => state === "backed-up");
      const [problem] = await collectProblems(() => needsRestic && findRestic(context));
      summary = { proved: false, reason: skipped ?? problem?.message, claims };
      return { detail: `${taken.name} in ${taken.storage.description}` };
    },
    explainUnverified: async () => summary?.reason,
    verify: async ({ castle, report, signal }) => {
      if (taken === undefined) throw new Error("a backup is taken before it is verified");
      const verifying = { ...context, castle, report: asSubsteps("proof", report), signal };
      const withoutLab = await explainNoReadyLab(verifying);
      const verification = await verifyBackup(verifying, { installTools: false, timeout, withoutLab }, taken);
      assertVerified(taken, verification);
      const { level, objects, claims, volumes } = verification;
      summary = { proved: true, level, reason: level === "data" ? verification.reason : undefined, claims };
      const checked =
        level === "data" ? `data only, ${objects} objects read` : `${objects} of ${objects} objects restored`;
      const databases = volumes?.databases && describeDatabases(volumes.databases);
      return {
        detail: `${checked}${describeLack(claims)}${databases === undefined ? "" : `; ${databases}`}`,
      };
    },
    summarize: async (castle, dryRun) => {
      if (!dryRun) return summary;
      const claims = await previewClaims(context);
      if (noVerify) return { proved: false, reason: skipped, claims };
      const reason = await explainNoReadyLab({ ...context, castle });
      return { proved: true, level: reason === undefined ? "cluster" : "data", reason, claims };
    },
  };
}

export interface CompleteBackup {
  readonly storage: BackupStorage;
  readonly name: string;
  readonly fileKey: Secret | undefined;
  readonly volumes: BackupVolumes | undefined;
}

/** @throws CastleError lifecycle/upgrade-blocked if a volume could not be read */
export async function takeCompleteBackup(context: CastleContext, run: CastleRun): Promise<CompleteBackup> {
  const { storage, name, fileKey, volumes } = await takeBackup(context, {}, run);
  if (volumes === undefined || volumes.missing.length === 0) return { storage, name, fileKey, volumes };
  throw new CastleError("lifecycle/upgrade-blocked", {
    message: `Nothing was changed, because the backup ${name} is missing ${volumes.missing.map(describeMissing).join("; ")}`,
    hint: "fix the cause, check it with castle backup, then run the command again",
  });
}

/** @throws CastleError lifecycle/upgrade-blocked */
function assertVerified({ name }: BackupLocation, verification: Verification): void {
  if (isVerified(verification)) return;
  const problems = (verification.volumes?.failed ?? []).map(
    ({ claim, reason }) => `volume ${claim}: ${reason}`,
  );
  if (verification.level === "cluster") {
    const { missing, changed } = verification.difference;
    if (problems.length === 0 || missing.length + changed.length > 0)
      problems.unshift(`${missing.length} objects are missing and ${changed.length} differ`);
  }
  const advice =
    verification.volumes?.failed.find(({ hint }) => hint !== undefined)?.hint ??
    "castle backup verify --new takes a new backup and lists the objects";
  throw new CastleError("lifecycle/upgrade-blocked", {
    message: `Nothing was changed, because the backup ${name} failed verification: ${problems.join("; ")}`,
    hint: `${advice}; --no-verify upgrades without verification`,
  });
}
