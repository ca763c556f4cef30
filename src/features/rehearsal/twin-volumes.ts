import { chmod, mkdir, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { HeldVolume, Manifest, SavedClaim } from "../../formats/backup/contents.ts";
import type { Keys } from "../../clients/etcd/history.ts";
import { createSnapshotApi } from "../../clients/etcd/objects.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { getAt } from "../../spec/config-tree.ts";
import { formatBytes } from "../../support/format.ts";
import { run } from "../../support/run.ts";
import { CLAIM_ROLE } from "../../cluster/backup/volumes/claims/base-backup.ts";
import { nameSaved } from "../../cluster/backup/volumes/claims/definitions.ts";
import { BASE_BACKUP } from "../../cluster/backup/volumes/claims/volume-content.ts";
import { isOnDataDisk, listAllVolumes } from "../../cluster/volumes/foreign.ts";
import { parseClaim } from "../../manifests/platform/storage/layout.ts";
import { parseHeldClaim } from "../../cluster/backup/restore/place-volumes.ts";
import { buildRestoreArguments } from "../../cluster/backup/restore/open-repository.ts";
import { matches } from "../../cluster/backup/volumes/selection.ts";
import { type LocalRestic, runLocalRestic } from "../../cluster/backup/verify/verify-volumes.ts";
import { GIB } from "../../support/units.ts";

/** A volume of the cluster on the twin. Without a copy or a reason, it is meant to start empty. */
export interface TwinVolume {
  /** Of its PersistentVolume. */
  readonly name: string;
  readonly claim: string;
  readonly isHostPath?: boolean;
  readonly bytes: number;
  readonly copy?: HeldVolume;
  /** Why it has no data. */
  readonly reason?: string;
}

/** @param selection entries as in `backup.volumes.include`; one claim selects its whole CloudNativePG database */
export async function planVolumes(
  keys: Keys,
  manifest: Pick<Manifest, "claims" | "volumes">,
  selection: readonly string[],
  signal: AbortSignal,
): Promise<readonly TwinVolume[]> {
  const all = await listAllVolumes(createSnapshotApi(keys), signal).catch(ignoreFailure);
  const held = manifest.volumes?.held ?? [];
  if (all === undefined) {
    const reason = "PersistentVolumes are encrypted in etcd";
    return held.map(({ claim }) => ({ name: "", claim, bytes: 0, reason }));
  }
  const volumes = all.filter(
    (one) =>
      parseClaim(one.claim) !== undefined && (one.object.status?.phase === "Bound" || isOnDataDisk(one)),
  );
  const selected = new Set(
    volumes.flatMap((one) => (selection.some((entry) => matches(entry, one)) ? one.claim : [])),
  );
  const definitions = new Map(manifest.claims?.definitions.map((one) => [nameSaved(one), one]));
  return volumes.map(({ name, claim, object }) => {
    const empty = { name, claim, isHostPath: "hostPath" in object.spec, bytes: 0 };
    const saved = definitions.get(claim);
    const copy = held.find((one) => listServed(one).includes(claim));
    if (copy === undefined)
      return isEphemeral(saved) ? empty : { ...empty, reason: explainAbsence(manifest, claim) };
    if (!listServed(copy).some((one) => selected.has(one)))
      return { ...empty, reason: "it was not selected" };
    // The instance moves its write-ahead log there when it starts.
    if (isBaseBackup(copy) && saved?.claim.metadata.labels[CLAIM_ROLE] === "PG_WAL") return empty;
    return { ...empty, copy, bytes: copy.bytes };
  });
}

/** The same volumes, none of which gets its copy. */
export function dropCopies(volumes: readonly TwinVolume[], reason: string): readonly TwinVolume[] {
  return volumes.map(({ copy, ...volume }) =>
    copy === undefined ? volume : { ...volume, bytes: 0, reason },
  );
}

function listServed({ claim, covers = [] }: HeldVolume): readonly string[] {
  return [claim, ...covers];
}

function isBaseBackup({ source }: HeldVolume): boolean {
  return source?.method === "base-backup";
}

function isEphemeral(saved: SavedClaim | undefined): boolean {
  return saved?.claim.metadata.ownerReferences?.some((owner) => getAt(owner, "kind") === "Pod") === true;
}

export const NOT_BACKED_UP = "it is not in the backup";

function explainAbsence({ volumes }: Pick<Manifest, "volumes">, claim: string): string {
  if (volumes?.missing.some((one) => one.claim === claim) === true) return "its backup failed";
  const isExcluded = volumes?.foreign.some((one) => one.claim === claim && one.excluded === true) === true;
  return isExcluded ? "it is excluded from backups" : NOT_BACKED_UP;
}

/** As downloaded, in the lab's registry, on a node, and unpacked there. */
const IMAGE_COPIES = 4;
/** An allowance for etcd, logs, and what pods write. */
const RESERVE = { lab: 2 * GIB, node: GIB };
const BLOCK_BYTES = 4096;

/** @throws CastleError lab/disk-full */
export function assertVolumesFit(
  volumes: readonly TwinVolume[],
  {
    nodes,
    imageBytes,
    folder,
    free,
    hint,
  }: {
    readonly nodes: number;
    readonly imageBytes: number;
    readonly folder: string;
    readonly free: number;
    readonly hint: string;
  },
): void {
  const copies = volumes
    .flatMap(({ copy }) => copy ?? [])
    .toSorted((one, other) => measure(other) - measure(one));
  // One archive at a time lies next to its unpacked files.
  const data = copies.reduce((sum, copy) => sum + measure(copy), copies.find(isBaseBackup)?.bytes ?? 0);
  const wanted = data + IMAGE_COPIES * imageBytes + RESERVE.lab + nodes * RESERVE.node;
  if (free >= wanted) return;
  const largest = [...new Set(copies)]
    .slice(0, 3)
    .map((copy) => `${copy.claim} (${formatBytes(measure(copy))})`);
  const share = data === 0 ? "" : `. Volumes need ${formatBytes(data)}; the largest: ${largest.join(", ")}`;
  throw new CastleError("lab/disk-full", {
    message: `The twin needs about ${formatBytes(wanted)} in ${folder}, but only ${formatBytes(free)} are free${share}`,
    hint: `free up disk space, set CASTLE_LABS to a folder on a larger disk, or ${hint}`,
    details: { free, wanted },
  });
}

/** Storage other than a data disk may compress its files. */
function measure({ bytes, diskBytes, files, source }: HeldVolume): number {
  return (source === undefined ? diskBytes : undefined) ?? bytes + files * BLOCK_BYTES;
}

/** As provisioners create it. */
export async function createEmptyVolume(path: string): Promise<void> {
  await mkdir(path, { recursive: true });
  await chmod(path, 0o777);
}

/**
 * Creates FOLDER/NAMESPACE/CLAIM for each volume that has a copy, with its owners and modes.
 * @throws CastleError backup/…, command/disk-full
 */
export async function restoreVolumes(
  restic: LocalRestic,
  volumes: readonly TwinVolume[],
  folder: string,
): Promise<void> {
  for (const copy of new Set(volumes.flatMap((volume) => volume.copy ?? []))) {
    const parent = isBaseBackup(copy) ? join(folder, ".archive") : dirname(join(folder, copy.claim));
    await runLocalRestic(restic, copy, [
      ...buildRestoreArguments(copy, parent),
      "--exclude-xattr=system.nfs4_*",
    ]);
    if (!isBaseBackup(copy)) continue;
    const archive = join(parent, parseHeldClaim(copy).name, BASE_BACKUP);
    const options = { signal: restic.signal, timeout: UNPACK_TIMEOUT_MS };
    for (const { claim } of volumes.filter((volume) => volume.copy === copy)) {
      const data = join(folder, claim, "pgdata");
      await createEmptyVolume(dirname(data));
      await mkdir(data, { mode: 0o700 });
      await run("tar", ["-xf", archive, "-C", data], options);
      // This is how the operator creates a replica.
      if (claim !== copy.claim) await writeFile(join(data, "standby.signal"), "", { flag: "wx" });
      await run("chown", ["-hR", "--", copy.source?.user ?? "", dirname(data)], options);
    }
    await rm(parent, { recursive: true });
  }
}

const UNPACK_TIMEOUT_MS = 6 * 3_600_000;
