import {
  type BackupLocation,
  findBackup,
  findBackupFile,
  type FoundBackup,
} from "../../cluster/backup/find-backups.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { previewClaims } from "./preview-claims.ts";
import { type BackupRequest, planBackup, takeBackup } from "../../cluster/backup/take/take-backup.ts";
import { type PlanDrill, type Verification, verifyBackup } from "./verify/verify-backup.ts";
import type { CreatedBackup } from "../../cluster/backup/take/create-backup.ts";
import type { BackupClaim } from "../../cluster/backup/files/claims.ts";

export interface VerifyOptions {
  readonly noLab: boolean;
  readonly dryRun: boolean;
  readonly installTools: boolean;
  /** Milliseconds. */
  readonly timeout?: number;
  readonly planDrill?: PlanDrill | undefined;
}

export interface BackupPreview extends BackupLocation {
  readonly claims: readonly BackupClaim[] | undefined;
  readonly removed: readonly string[];
}

/** What `backUp` would write and delete. */
export async function previewBackup(context: CastleContext, options: BackupRequest): Promise<BackupPreview> {
  const plan = await planBackup(context, options);
  return { ...plan, claims: await previewClaims(context) };
}

export interface BackupResult {
  readonly backup: BackupLocation & CreatedBackup;
  readonly isComplete: boolean;
  readonly verification: Verification | undefined;
}

/**
 * Creates a backup, and verifies it if `verifies` is set. A backup that lacks a volume is not verified.
 * @throws CastleError as `takeBackup`
 */
export async function backUp(
  context: CastleContext,
  options: BackupRequest & VerifyOptions & { readonly verifies: boolean },
): Promise<BackupResult> {
  const backup = await takeBackup(context, options);
  const { storage, name, fileKey, volumes } = backup;
  const isComplete = volumes === undefined || volumes.missing.length === 0;
  const verification =
    options.verifies && isComplete ? await verify(context, options, { storage, name, fileKey }) : undefined;
  return { backup, isComplete, verification };
}

export interface StoredVerification {
  readonly location: FoundBackup;
  readonly verification: Verification | undefined;
}

/**
 * Finds a backup and verifies it. A dry run only finds it.
 * @param backup a name, a file, s3://BUCKET/KEY, or newest
 */
export async function verifyStoredBackup(
  context: CastleContext,
  backup: string,
  options: VerifyOptions & { readonly from: string | undefined },
): Promise<StoredVerification> {
  const location =
    (await findBackupFile(context, backup)) ??
    (await findBackup(context, backup, options.from, { prefersWhole: true }));
  return { location, verification: options.dryRun ? undefined : await verify(context, options, location) };
}

function verify(
  context: CastleContext,
  options: VerifyOptions,
  location: BackupLocation,
): Promise<Verification> {
  const withoutLab = options.noLab ? "You passed --no-lab" : undefined;
  return verifyBackup(context, { ...options, withoutLab }, location);
}
