import { type BackupLocation, openBackupStorage } from "../../context/backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { assertLabVersions } from "../../context/lab.ts";
import { listRequiredParts, openCastleParts } from "../../context/parts.ts";
import { loadUserIdentity } from "../../context/secret-store.ts";
import { CastleError } from "../../errors/castle-error.ts";
import { isFailure } from "../../errors/failure.ts";
import { assertBootable } from "../../lab/host-kernel.ts";
import { isOptional } from "../../parts/part.ts";
import { asSubsteps } from "../../journal/step.ts";
import { createBackup } from "../../lifecycle/backup/create-backup.ts";
import { createThrowawaySpec } from "../verify/verify-objects.ts";
import type { CastleRun } from "../../lifecycle/castle-run.ts";
import type { BackupTools } from "./upgrade.ts";
import { describeMissing } from "../../volumes/write-backup.ts";
import { isProved, proveInThrowawayLab } from "../verify/verify-backup.ts";

/** Creates and verifies the pre-upgrade backup. */
export function createBackupTools(
  context: CastleContext,
  { noProve, timeout }: { readonly noProve: boolean; readonly timeout?: number | undefined },
): BackupTools {
  let location: BackupLocation | undefined;
  return {
    take: async (run) => {
      location = await takeBackup(context, run);
      return { detail: `${location.name} in ${location.storage.description}` };
    },
    explainUnproved: async ({ castle }) =>
      noProve ? "--no-prove" : explainUnprovable({ ...context, castle }),
    prove: async ({ castle, report, signal }) => {
      if (location === undefined) throw new Error("a backup is taken before it is verified");
      const proving = { ...context, castle, report: asSubsteps("proof", report), signal };
      return proveWhole(proving, location, timeout);
    },
  };
}

export async function takeBackup(context: CastleContext, run: CastleRun): Promise<BackupLocation> {
  const storage = openBackupStorage(context);
  const { keep, keepDays } = context.castle.backup ?? {};
  const { name, volumes } = await createBackup({
    ...run,
    spec: context.text,
    identity: await loadUserIdentity(context),
    storage,
    retention: {
      ...(keep === undefined ? {} : { count: keep }),
      ...(keepDays === undefined ? {} : { days: keepDays }),
    },
  });
  if (volumes === undefined || volumes.missing.length === 0) return { storage, name };
  throw new CastleError("lifecycle/upgrade-blocked", {
    message: `Nothing was changed, because the backup ${name} is missing ${volumes.missing.map(describeMissing).join("; ")}`,
    hint: "fix the cause, check it with castle backup, then run the command again",
  });
}

/** @throws CastleError lifecycle/upgrade-blocked */
async function proveWhole(
  context: CastleContext,
  location: BackupLocation,
  timeout: number | undefined,
): Promise<{ detail: string }> {
  const proof = await proveInThrowawayLab(context, { installTools: false, timeout }, location);
  const { same, missing, changed } = proof.difference;
  if (isProved(proof)) return { detail: `${same} of ${same} objects restored` };
  const volumes = (proof.volumes?.failed ?? []).map(({ claim, reason }) => `; volume ${claim}: ${reason}`);
  throw new CastleError("lifecycle/upgrade-blocked", {
    message: `Nothing was changed, because the backup ${location.name} could not be fully restored: ${missing.length} objects are missing and ${changed.length} differ${volumes.join("")}`,
    hint: "castle backup --prove takes a new backup and lists the objects; --no-prove upgrades without verification",
  });
}

/** Why this machine cannot restore a backup into a throwaway cluster; undefined if it can. */
export async function explainUnprovable(context: CastleContext): Promise<string | undefined> {
  if (context.uid !== 0) return "verification needs a lab on this machine, which only root can start";
  const castle = createThrowawaySpec(context.castle);
  try {
    assertLabVersions(castle);
    assertBootable(castle.talos.version, () => "upgrade with --no-prove");
  } catch (error) {
    if (isFailure(error)) return `verification needs a lab on this machine: ${error.message}`;
    throw error;
  }
  const store = openCastleParts(context, castle);
  const parts = listRequiredParts(context, castle, []).filter((name) => !isOptional(store.part(name)));
  if ((await store.missing(parts)).length === 0) return undefined;
  return "verification needs a lab on this machine, whose parts are not built; castle backup --prove builds them";
}
