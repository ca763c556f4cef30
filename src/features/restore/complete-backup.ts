import { groupBy } from "es-toolkit";
import { NO_CLAIM } from "../../cluster/backup/files/claims.ts";
import type { BackupContents, BackupVolumes, HeldVolume } from "../../formats/backup/contents.ts";
import { parseHistory } from "../../cluster/backup/take/read-etcd.ts";
import { findCopy, type OpenCopies } from "../../cluster/backup/volumes/claims/copies.ts";
import { nameSaved } from "../../cluster/backup/volumes/claims/definitions.ts";
import type { Copy } from "../../cluster/backup/volumes/claims/volume-content.ts";
import { createCopyReader } from "../../cluster/backup/restore/backup-copies.ts";
import { type Decision, chooseSnapshots } from "../../cluster/backup/restore/choose-snapshots.ts";
import type { Candidate } from "../../cluster/backup/loss/lost-claims.ts";
import type { BackupLocation } from "../../cluster/backup/find-backups.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { STORAGE_CLASS } from "../../manifests/platform/storage/layout.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { readLayout, type VolumeLayout } from "./empty-claims.ts";

/** A backup whose list of volumes also has the copies that earlier backups supply. */
export interface CompletedBackup extends BackupContents {
  /** The claims that the backup itself has no data of. One with a `copy` gets that. */
  readonly lacking: readonly Decision[];
}

interface LackingClaim extends Candidate {
  /** The nodes that may have had its data at the time of the backup. */
  readonly nodes: readonly string[];
}

const NO_VOLUMES: BackupVolumes = { held: [], missing: [], foreign: [], disks: [] };

/**
 * Gives each claim that the backup lacks the newest copy from before that backup. The rest of the restore treats those
 * like the backup's own volumes: they get a place, count for the room, and can be left out with --except.
 */
export async function completeBackup(
  context: CastleContext,
  { storage, name }: BackupLocation,
  contents: BackupContents,
): Promise<CompletedBackup> {
  const { manifest, snapshot } = contents;
  const read = async () => readLayout(parseHistory(snapshot, name).keysAt(), manifest, context.signal);
  // `checkBackup` reports a damaged snapshot.
  const unread = listLacking(contents, await read().catch(ignoreFailure));
  const reader = createCopyReader(context, { store: openSecretStore(context) });
  const open: OpenCopies = async () => {
    const found = await reader(`${storage.description}/${name}`);
    return found && { ...found, copies: found.copies.filter(({ isMissing }) => isMissing !== true) };
  };
  // A volume without files gives way to an earlier copy if the claim had lost its data.
  const empty = (manifest.volumes?.held ?? []).filter(({ files }) => files === 0);
  const emptied = empty.map(({ claim, node, source }) => ({
    claim,
    nodes: [node],
    storageClass: source?.storageClass ?? STORAGE_CLASS,
  }));
  const claims = [...unread, ...emptied];
  const lacking = (await chooseSnapshots(open, undefined, claims)).filter(({ claim, copy }) =>
    empty.every((one) => one.claim !== claim || (copy?.files ?? 0) > 0),
  );
  const supplied = claims.flatMap((one) => {
    const { copy } = lacking.find(({ claim }) => claim === one.claim) ?? {};
    return copy === undefined ? [] : { ...one, copy };
  });
  if (supplied.length === 0) return { ...contents, lacking };
  const own = manifest.volumes ?? NO_VOLUMES;
  const added = Object.values(groupBy(supplied, ({ copy }) => copy.snapshot)).flatMap((group) => {
    const first = group.find(({ claim, copy }) => claim === copy.claim) ?? group[0];
    const covers = group.flatMap((one) => (one === first ? [] : one.claim));
    return first === undefined ? [] : adaptCopy(first.copy, first, covers);
  });
  const isStillLacking = ({ claim }: { readonly claim?: string | undefined }) =>
    supplied.every((one) => one.claim !== claim);
  const volumes = {
    ...own,
    held: [...own.held.filter(isStillLacking), ...added],
    missing: own.missing.filter(isStillLacking),
    foreign: own.foreign.filter(isStillLacking),
  };
  return { ...contents, manifest: { ...manifest, volumes }, lacking };
}

/** The claims that the cluster had at the time of the backup, and that the backup neither has nor excludes. */
function listLacking(
  { manifest }: BackupContents,
  layout: VolumeLayout | undefined,
): readonly LackingClaim[] {
  const { held, missing, foreign } = manifest.volumes ?? NO_VOLUMES;
  const { volumes = [] } = layout ?? {};
  const known = [
    ...foreign.filter(({ reason = "" }) => !reason.endsWith(NO_CLAIM)),
    ...missing.flatMap(({ claim, storageClass = STORAGE_CLASS }) =>
      claim === undefined ? [] : { claim, storageClass },
    ),
    ...volumes.filter(({ place }) => place === "data-disk"),
  ];
  const settled = new Set([
    "unclaimed",
    ...held.flatMap(({ claim, covers = [] }) => [claim, ...covers]),
    ...foreign.flatMap(({ claim, excluded }) => (excluded === true ? claim : [])),
  ]);
  return [...new Map(known.map((one) => [one.claim, one])).values()]
    .flatMap(({ claim, storageClass }) => {
      const saved = manifest.claims?.definitions.find((one) => nameSaved(one) === claim);
      if (settled.has(claim) || (saved !== undefined && findCopy(held, saved) !== undefined)) return [];
      const nodes = volumes.flatMap((one) => (one.claim === claim ? (one.copies?.flat() ?? []) : []));
      // `planDatabases` decides about WAL archives.
      return { claim, storageClass, nodes, ...(saved && { saved: { ...saved, walArchive: undefined } }) };
    })
    .toSorted((one, other) => one.claim.localeCompare(other.claim));
}

/** The claim may have moved to another node or class since the copy, and a database may have other instances. */
export function adaptCopy(
  copy: Copy,
  { claim, nodes, storageClass = STORAGE_CLASS }: LackingClaim,
  covers: string[],
): HeldVolume {
  const { disk, snapshot, bytes, diskBytes, files, hook, stopped, consistency, source } = copy;
  const node = nodes.includes(copy.node) ? copy.node : (nodes[0] ?? copy.node);
  const volume = { claim, node, disk, snapshot, bytes, diskBytes, files, hook, stopped, consistency, covers };
  if (source === undefined && storageClass === STORAGE_CLASS) return volume;
  return { ...volume, source: { method: "files", ...source, storageClass } };
}

/** The copy from an earlier backup that the claim gets. */
export function findEarlierCopy(
  { lacking }: Pick<CompletedBackup, "lacking">,
  claim: string,
): Copy | undefined {
  return lacking.find((one) => one.claim === claim)?.copy;
}
