import type { BackupContents } from "../../backup/contents.ts";
import { openStoredBackup } from "../../backup/rotated-secrets.ts";
import type { BackupStorage } from "../../backup/storage/storage.ts";
import { writeProof } from "../../backup/stored-backups.ts";
import { type BackupLocation, readBackup } from "../../context/backups.ts";
import type { CastleContext } from "../../context/context.ts";
import { findRestic } from "../../context/programs.ts";
import { loadUserIdentity } from "../../context/secret-store.ts";
import { assertRoot } from "../../context/lab.ts";
import { createThrowawaySpec, type Proof, proveBackup } from "./verify-objects.ts";
import { proveVolumes, type VolumesProof } from "./verify-volumes.ts";
import { castleHome } from "../../lifecycle/home.ts";
import { sha256 } from "../../support/sha256.ts";
import { openRestoreSource } from "../../volumes/restore-source.ts";
import { withThrowawayCastle } from "./throwaway-castle.ts";

/** Whether every object and volume was restored, and the API serves all objects. */
export function isProved({ difference, served, volumes }: Proof): boolean {
  const { missing, changed, added } = difference;
  return [missing, changed, added, served.refused, served.unseen, volumes?.failed ?? []].every(
    ({ length }) => length === 0,
  );
}

/**
 * Restores a backup into a temporary cluster in a local lab, and marks the backup as verified if everything was
 * restored.
 */
export async function proveInThrowawayLab(
  context: CastleContext,
  { installTools, timeout }: { readonly installTools: boolean; readonly timeout?: number | undefined },
  { storage, name }: BackupLocation,
): Promise<Proof> {
  assertRoot(context);
  const encrypted = await readBackup({ storage, name });
  const backup = await openStoredBackup({ storage, name }, encrypted, await loadUserIdentity(context, name));
  // An earlier backup has earlier versions.
  const { talos, kubernetes } = context.castle;
  const castle = createThrowawaySpec({
    ...context.castle,
    talos: { ...talos, version: backup.manifest.talos },
    kubernetes: { ...kubernetes, version: backup.manifest.kubernetes },
  });
  const options = {
    castle,
    folder: "proof",
    command: "backup --prove",
    verb: "prove",
    installTools,
    timeout,
  };
  const volumes = await proveHeldVolumes(context, storage, backup);
  const proof = {
    ...(await withThrowawayCastle(context, options, (run) => proveBackup(run, backup))),
    volumes,
  };
  if (isProved(proof)) {
    const at = context.now().toISOString();
    await writeProof(storage, name, { sha256: sha256(encrypted), at, objects: proof.difference.same });
  }
  return proof;
}

/** A volume that could not be backed up fails verification too. */
async function proveHeldVolumes(
  context: CastleContext,
  storage: BackupStorage,
  backup: BackupContents,
): Promise<VolumesProof | undefined> {
  if (backup.manifest.volumes === undefined) return undefined;
  const { held, missing } = backup.manifest.volumes;
  const gaps = missing.map(({ claim = "*", node }) => ({
    claim,
    reason: `it was not backed up from ${node}`,
  }));
  if (held.length === 0) return { same: [], failed: gaps };
  const repository = await openRestoreSource(storage, backup, held);
  const { folder } = await castleHome(context.folder, context.castle.name);
  const { same, failed } = await proveVolumes(
    { ...context, repository, folder, restic: await findRestic(context) },
    held,
  );
  return { same, failed: [...failed, ...gaps] };
}
