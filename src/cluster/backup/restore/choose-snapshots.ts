import type { WalArchive } from "../../../formats/backup/contents.ts";
import { chooseCopy, explainChoice } from "../files/choose-copy.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import type { Effect } from "../../infrastructure/effects.ts";
import { listOverwrites, toRestoreEffect } from "./restore-effects.ts";
import type { VolumeSelection } from "../../../spec/castle.ts";
import { locateBackup, type OpenCopies, openForSnapshot } from "../volumes/claims/copies.ts";
import { listOverlapping } from "../volumes/claims/overlap.ts";
import type { Copy } from "../volumes/claims/volume-content.ts";
import { findOwnArchive } from "../volumes/claims/wal-archive.ts";
import { assertSnapshotsExist } from "../volumes/repository.ts";
import { findDatabase, isExcluded } from "../volumes/selection.ts";
import type { Candidate } from "../loss/lost-claims.ts";

/** What one claim gets. Without `copy` and `error`, it is excluded, in no backup, or has an `archive`. */
export interface Decision extends Candidate {
  /** Its snapshot, which has been opened. */
  readonly copy?: Copy;
  /** Why the backups cannot be read. */
  readonly error?: CastleError;
  /** With `error`: a backup is known to list the claim. */
  readonly isListed?: boolean;
  readonly isExcluded?: boolean;
  /** Its database is left to a recovery from this archive. */
  readonly archive?: WalArchive;
  /** Why the user may want another copy. */
  readonly warnings?: readonly string[];
}

/**
 * Chooses and opens the snapshot of each claim. The plan's sentences, the holds, and the writes all follow from this.
 * @param selection the claims that it excludes get nothing
 */
export async function chooseSnapshots(
  open: OpenCopies,
  selection: VolumeSelection | undefined,
  candidates: readonly Candidate[],
): Promise<readonly Decision[]> {
  const decisions: Decision[] = [];
  for (const candidate of candidates) {
    const { claim, saved, onlyFrom, storageClass = saved?.claim.spec.storageClassName ?? "" } = candidate;
    const decision = isExcluded({ claim, storageClass }, selection)
      ? { isExcluded: true, warnings: warnOfUnusedSave(candidate) }
      : await decide(open, candidate);
    if (onlyFrom === undefined || onlyFrom.includes(decision.copy?.node ?? ""))
      decisions.push({ ...candidate, ...decision });
  }
  return decisions;
}

function warnOfUnusedSave({ claim, isLost, recovery }: Candidate): readonly string[] {
  if (recovery?.save === undefined || recovery.overwrites === true || isLost !== true) return [];
  return [
    `${claim} does not get its saved data, because backup.volumes excludes it. That is in ${recovery.save.backup}.`,
  ];
}

async function decide(open: OpenCopies, candidate: Candidate): Promise<Omit<Decision, "claim">> {
  const { saved, recovery } = candidate;
  const isRequested = (recovery?.source ?? recovery?.save) !== undefined || recovery?.overwrites === true;
  // One that is waiting for a certain snapshot may have nothing to save.
  if (candidate.isSaving === true && !isRequested && recovery?.snapshot === undefined) return {};
  const archive = findOwnArchive(saved?.walArchive);
  if (archive !== undefined && !isRequested) return { archive };
  let chosen: ChosenCopy | undefined;
  try {
    chosen = await choose(open, candidate);
    if (chosen !== undefined) await assertSnapshotsExist(chosen.copy.repository, [chosen.copy.snapshot]);
    return { ...chosen };
  } catch (error) {
    if (!isFailure(error)) throw error;
    const { claims } = error.details;
    // The backup that this location lacks may have any claim.
    const isStale = error.code === "backup/stale-location";
    return {
      error,
      isListed:
        isStale || chosen !== undefined || (Array.isArray(claims) && claims.includes(candidate.claim)),
    };
  }
}

interface ChosenCopy {
  readonly copy: Copy;
  readonly warnings?: readonly string[];
}

async function choose(
  open: OpenCopies,
  { claim, saved, recovery }: Candidate,
): Promise<ChosenCopy | undefined> {
  const { source, save } = recovery ?? {};
  const { backup, snapshot } = (recovery?.snapshot === undefined ? save : undefined) ?? recovery ?? {};
  const opened = await openForSnapshot(open, backup, snapshot);
  const named = opened?.copies.find((one) =>
    snapshot === undefined ? one.claim === source : one.snapshot === snapshot,
  );
  if (named !== undefined) return { copy: { ...named, foreignOrigin: undefined } };
  if (snapshot !== undefined && snapshot === save?.snapshot)
    throw new CastleError("backup/not-found", {
      message: `${backup} lacks the snapshot ${snapshot.slice(0, 8)}, in which ${claim} was saved`,
      hint: "castle backup list",
    });
  if (opened === undefined || source !== undefined) return undefined;
  const chosen = chooseCopy(opened.copies, opened.reader, {
    claim,
    database: saved && findDatabase(saved.claim.metadata),
  });
  return (
    chosen && {
      copy: chosen.copy,
      warnings: explainChoice(chosen).map(({ message, hint }) => `${message}; ${hint}`),
    }
  );
}

/** The mount points of a node's system disk. */
const SYSTEM_DISK = new Set(["/", "/var"]);

/** The claims in these effects get a hold. */
export function listRestoreEffects(decisions: readonly Decision[]): readonly Effect[] {
  const waiting = decisions.filter(
    ({ archive, copy, error, isListed, isSaving, waits }) =>
      (copy ?? archive) !== undefined ||
      isSaving === true ||
      waits === "always" ||
      isListed === true ||
      (waits !== undefined && error !== undefined),
  );
  const definitions = (all: readonly Decision[]) => all.flatMap(({ saved }) => saved ?? []);
  const overlapping = listOverlapping(definitions(decisions), definitions(waiting));
  const held = decisions.filter(
    (one) => waiting.includes(one) || overlapping.some((saved) => saved === one.saved),
  );
  const recoveries = held.flatMap(({ copy, recovery }) =>
    recovery === undefined ? [] : { ...recovery, overwrites: copy !== undefined && recovery.overwrites },
  );
  return [
    ...held.map(({ claim, copy, recovery, isErased }): Effect => {
      if (copy === undefined) return { kind: "check-volume", claim };
      const isGone = isErased?.(copy.node) === true && SYSTEM_DISK.has(copy.source?.mountPoint ?? "");
      const overwrites = recovery?.overwrites === true;
      const restore = toRestoreEffect(claim, copy, locateBackup(copy), { ifEmpty: !isGone && !overwrites });
      const isSaved = !overwrites && copy.snapshot === recovery?.save?.snapshot;
      return isSaved ? { ...restore, isSaved } : restore;
    }),
    ...listOverwrites(recoveries),
    ...held.flatMap(({ claim, isExcluded: isGivenUp, leftVolume }): Effect[] =>
      isGivenUp === true && leftVolume !== undefined
        ? [{ kind: "orphan-volume", claim, volume: leftVolume }]
        : [],
    ),
  ];
}
