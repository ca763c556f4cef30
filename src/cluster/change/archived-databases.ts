import { CastleError } from "../../support/errors/castle-error.ts";
import { INSTANCE } from "../backup/volumes/claims/base-backup.ts";
import {
  describeArchive,
  NO_RECOVERY,
  RECOVERY_GUIDE,
  RESTORE_FROM,
} from "../backup/volumes/claims/wal-archive.ts";
import { findDatabase } from "../backup/volumes/selection.ts";
import type { Decision } from "./decide-restores.ts";

function nameDatabase({ claim, saved }: Decision): string {
  return (saved && findDatabase(saved.claim.metadata)) ?? claim;
}

/** One sentence for each database with a WAL archive that may lose its data. */
export function describeArchives(decisions: readonly Decision[]): readonly string[] {
  const notes = decisions.flatMap((decision) => {
    const { archive, copy, isLost, recovery, saved } = decision;
    if (isLost !== true && recovery === undefined) return [];
    const found = archive ?? (copy && saved?.walArchive);
    return found === undefined
      ? []
      : describeArchive(nameDatabase(decision), found, { isRestored: archive === undefined });
  });
  return [...new Set(notes)];
}

/**
 * While a database runs, the owner can still prepare its recovery. One that only needs new server names is no reason to
 * refuse, because a running Cluster cannot have those yet.
 */
export function refuseUnrecoverable(decisions: readonly Decision[]): readonly CastleError[] {
  const lost = decisions.filter(({ archive, isLost }) => archive !== undefined && isLost === true);
  return [...new Set(lost.map(nameDatabase))].flatMap((database) => {
    const claims = lost.filter((one) => nameDatabase(one) === database);
    const archive = claims.find(({ isReachable }) => isReachable === true)?.archive;
    const instances = new Set(claims.map(({ saved }) => saved?.claim.metadata.labels[INSTANCE]));
    if (archive === undefined || instances.size < archive.instances) return [];
    const { name, defect, obstacle } = archive;
    if (defect === undefined && obstacle !== NO_RECOVERY) return [];
    const fix =
      defect === undefined
        ? `let the Cluster recover from that archive; see ${RECOVERY_GUIDE}`
        : `fix that, or annotate the Cluster with ${RESTORE_FROM}=archive if the archive is safe and current`;
    return new CastleError("volume/not-restored", {
      message: `This would destroy the database ${database}, which may not recover from its WAL archive ${name}: ${defect ?? obstacle}`,
      hint: `${fix}. To use castle's backup instead, annotate the Cluster with ${RESTORE_FROM}=backup, and run castle backup`,
      details: { claims: claims.map(({ claim }) => claim) },
    });
  });
}
