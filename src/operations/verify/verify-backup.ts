import type { BackupContents } from "../../backup/contents.ts";
import { openStoredBackup } from "../../backup/rotated-secrets.ts";
import type { BackupStorage } from "../../backup/storage/storage.ts";
import { writeProof } from "../../backup/stored-backups.ts";
import { type BackupLocation, readBackup } from "../../context/backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { findRestic } from "../../context/programs.ts";
import { loadUserIdentity } from "../../context/secret-store.ts";
import { assertRoot } from "../../context/lab.ts";
import { type ObjectsVerification, verifyObjects } from "./verify-objects.ts";
import { verifyVolumes, type VolumesVerification } from "./verify-volumes.ts";
import { castleHome } from "../../lifecycle/home.ts";
import { sha256 } from "../../support/sha256.ts";
import { openRestoreSource } from "../../volumes/restore-source.ts";
import { createThrowawaySpec, withThrowawayCastle } from "./throwaway-castle.ts";
import type { Versions } from "../../spec/versions.ts";
import { listRequiredParts, openCastleParts } from "../../context/parts.ts";
import { isFailure } from "../../errors/failure.ts";
import { assertBootable } from "../../lab/host-kernel.ts";
import { isOptional } from "../../parts/part.ts";
import { listForeignInSnapshot } from "../../volumes/write-backup.ts";

export interface Verification extends ObjectsVerification {
  readonly volumes?: VolumesVerification | undefined;
  /** The claims of other storage classes. The backup has their objects, but not their data. */
  readonly excluded: readonly string[];
  /** What the temporary cluster ran, if the lab lacks the backup's own versions. */
  readonly versions?: Versions | undefined;
}

/** Whether every object and volume was restored, and the API serves all objects. */
export function isVerified({ difference, served, volumes }: Verification): boolean {
  const { missing, changed, added } = difference;
  return [missing, changed, added, served.refused, served.unseen, volumes?.failed ?? []].every(
    ({ length }) => length === 0,
  );
}

/**
 * Restores a backup into a temporary cluster in a local lab, and marks the backup as verified if everything was
 * restored.
 */
export async function verifyBackup(
  context: CastleContext,
  { installTools, timeout }: { readonly installTools: boolean; readonly timeout?: number | undefined },
  { storage, name, fileKey }: BackupLocation,
): Promise<Verification> {
  assertRoot(context);
  const encrypted = await readBackup({ storage, name });
  const backup = await openStoredBackup(
    { storage, name, fileKey },
    encrypted,
    await loadUserIdentity(context, name),
  );
  // An earlier backup has earlier versions.
  const { talos, kubernetes } = context.castle;
  const castle = createThrowawaySpec({
    ...context.castle,
    talos: { ...talos, version: backup.manifest.talos },
    kubernetes: { ...kubernetes, version: backup.manifest.kubernetes },
  });
  const versions = { talos: castle.talos.version, kubernetes: castle.kubernetes.version };
  const isExact =
    versions.talos === backup.manifest.talos && versions.kubernetes === backup.manifest.kubernetes;
  const options = {
    castle,
    folder: "proof",
    command: "backup --prove",
    verb: "prove",
    installTools,
    timeout,
  };
  const volumes = await verifyHeldVolumes(context, storage, backup);
  const verification = {
    ...(await withThrowawayCastle(context, options, (run) => verifyObjects(run, backup))),
    volumes,
    excluded: await listExcludedClaims(backup, context.signal),
    versions: isExact ? undefined : versions,
  };
  if (isVerified(verification)) {
    const at = context.now().toISOString();
    await writeProof(storage, name, { sha256: sha256(encrypted), at, objects: verification.difference.same });
  }
  return verification;
}

/** The manifest of a backup that was taken without the Kubernetes API may list none, so the snapshot is read too. */
async function listExcludedClaims({ manifest, snapshot }: BackupContents, signal: AbortSignal) {
  const found = (await listForeignInSnapshot(snapshot, signal)) ?? manifest.volumes?.foreign ?? [];
  return [...new Set(found.map(({ claim }) => claim))];
}

/** A volume that could not be backed up fails verification too. */
async function verifyHeldVolumes(
  context: CastleContext,
  storage: BackupStorage,
  backup: BackupContents,
): Promise<VolumesVerification | undefined> {
  if (backup.manifest.volumes === undefined) return undefined;
  const { held, missing } = backup.manifest.volumes;
  const gaps = missing.map(({ claim = "*", node }) => ({
    claim,
    reason: `it was not backed up from ${node}`,
  }));
  if (held.length === 0) return { same: [], failed: gaps };
  const repository = await openRestoreSource(storage, backup, held);
  const { folder } = await castleHome(context.folder, context.castle.name);
  const { same, failed } = await verifyVolumes(
    { ...context, repository, folder, restic: await findRestic(context) },
    held,
  );
  return { same, failed: [...failed, ...gaps] };
}

/** Why this machine cannot restore a backup into a throwaway cluster; undefined if it can. */
export async function explainUnverifiable(context: CastleContext): Promise<string | undefined> {
  if (context.uid !== 0) return "verification needs a lab on this machine, which only root can start";
  const castle = createThrowawaySpec(context.castle);
  try {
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
