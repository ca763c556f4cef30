import { describeConsistency, describeInconsistentDatabase } from "../files/consistency.ts";
import { chooseCopy, type ChosenCopy, toLossFinding } from "../files/choose-copy.ts";
import { describeSize, type StoredCopy } from "../files/copies.ts";
import { describeForeign } from "../files/origin.ts";
import type { ReadBackups } from "../find-backups.ts";
import { isChecked, wasRestoredFrom } from "./claims/checked-mark.ts";
import { type Choice, findDatabase, type SurveyedClaim } from "./selection.ts";
import type { ClaimState } from "../../volumes/documents.ts";

export const NOT_READ = "the newest backup could not read it";

export type Subject = Choice & Pick<SurveyedClaim, "claim"> & Partial<Pick<SurveyedClaim, "request">>;

/** Combines what castle.yaml selects with what the backups contain. @param read undefined if they cannot be listed */
export function findClaimState(subject: Subject, read: ReadBackups | undefined): ClaimState {
  const { claim, choice, reason } = subject;
  // Another cluster's copy is named too, although only its name selects it.
  const chosen =
    read &&
    (chooseCopy(read.copies, read.reader, { claim }) ??
      chooseCopy(read.copies, { ...read.reader, clusters: [] }, { claim }));
  const lineage = chosen?.current.origin?.lineage;
  const copies = (chosen?.history ?? []).filter(
    (one) => !one.isMissing && (one.origin?.lineage ?? lineage) === lineage,
  );
  const [newest] = copies;
  const current = copies.filter((copy) => !isOfEarlierClaim(copy, subject));
  const proved = read?.backups.find(
    ({ name, proof }) => proof && current.some(({ backup }) => backup === name),
  );
  const found = {
    claim,
    backup: newest && { name: newest.backup, taken: newest.taken },
    verified: proved?.proof && {
      backup: proved.name,
      at: proved.proof.at,
      level: proved.proof.level ?? "cluster",
    },
  };
  if (choice === "excluded") return { ...found, protection: choice, reason };
  // An earlier copy does not protect it: it is never renewed.
  if (choice === "unprotected")
    return { ...found, protection: choice, reason: reason ?? "backup.volumes does not select it" };
  if (read === undefined) return { ...found, protection: "unknown", reason: "the backups cannot be listed" };
  const state = { ...found, ...judgeCurrent(current) };
  const problem = chosen && judgeCopies(chosen);
  if (problem !== undefined) return { ...state, ...problem };
  if (newest !== undefined && current.length === 0) return { ...state, ...judgeRecreated(subject, newest) };
  return { ...state, ...judgeNewest(claim, read, newest) };
}

/** @param current the copies of the claim as it exists now, newest first */
function judgeCurrent([copy]: readonly StoredCopy[]) {
  if (copy === undefined) return { protection: "selected" } as const;
  const remark = describeConsistency(copy);
  return {
    protection: "backed-up",
    pointInTime: remark === undefined || copy.consistency?.pointInTime,
    remark,
    inconsistentDatabase: describeInconsistentDatabase(copy),
  } as const;
}

function judgeCopies(chosen: ChosenCopy<StoredCopy>) {
  const { current, skipped = current } = chosen;
  const loss = toLossFinding(chosen);
  if (loss !== undefined)
    return {
      reason: `${chosen.lost?.isWiped === true && current.files > 0 ? "its volume was new or wiped" : "most of its data was gone"} at its last backup`,
      finding: { message: loss.message, hint: loss.hint },
    };
  if (current.hasFailed === true) {
    const message = `${current.claim} has failed the verification of ${current.backup}`;
    return {
      reason: "its backup has failed its verification",
      finding: { message, hint: "castle backup verify --new" },
    };
  }
  if (skipped.isMissing !== true || skipped.origin?.lineage !== current.origin?.lineage) return undefined;
  const message = `The snapshot of ${skipped.claim} in ${skipped.backup} is missing from the repository`;
  const hint = "put back the folder NAME.volumes if it was moved; otherwise run castle backup";
  return { reason: "its newest snapshot is missing", finding: { message, hint } };
}

/** Assesses a claim that was created again since this copy. Unless castle has checked it, it may have started empty. */
function judgeRecreated({ claim, request }: Subject, copy: StoredCopy) {
  const reason = "the backups have only an earlier claim of this name";
  if (copy.files === 0 || copy.decision === "released" || request === undefined || isChecked(request))
    return { reason };
  const restore = `castle volumes restore ${claim} --from ${copy.backup}`;
  if (findDatabase(request.metadata) !== undefined) {
    const message = `${claim} was created again by CloudNativePG. Unless its database has recovered from a WAL archive or another instance, it is empty`;
    const hint = `if the database has its data: castle backup. Only if that is gone, replace it with the backup of ${copy.taken}: ${restore}`;
    return { reason, finding: { message, hint } };
  }
  const message = `${claim} was created again and may have started empty. The backup of ${copy.taken} has ${describeSize(copy)} of the earlier claim`;
  const hint = `if its data is gone: ${restore}; otherwise castle backup`;
  return { reason, finding: { message, hint } };
}

function judgeNewest(claim: string, { backups, reader }: ReadBackups, copy: StoredCopy | undefined) {
  // A save has not tried to read the claims that it lacks.
  const { volumes, origin } = backups.find((one) => !one.origin?.save || one.name === copy?.backup) ?? {};
  if (copy === undefined && origin?.hasVolumes === true && volumes === undefined)
    return { protection: "unknown", reason: "the newest backup's list of volumes cannot be read" } as const;
  const hasFailed = volumes?.missing.some((gap) => gap.claim === claim) === true;
  const foreign = reader.lineage && describeForeign(copy?.origin, reader);
  const reasons = [foreign && `that backup is from another origin, ${foreign}`, hasFailed && NOT_READ];
  return { reason: reasons.filter(Boolean).join("; ") || undefined };
}

/**
 * A claim that is created again may have started empty, unless this snapshot was restored to it, or it is on a data disk,
 * where its name finds its folder.
 */
function isOfEarlierClaim(
  { claim, claimUid, snapshot, source, taken }: StoredCopy,
  subject: Subject,
): boolean {
  if (subject.request !== undefined && wasRestoredFrom(subject.request, snapshot)) return false;
  const { uid, creationTimestamp = taken } = subject.request?.metadata ?? {};
  if (source === undefined || uid === undefined || claim !== subject.claim) return false;
  return claimUid === undefined ? Date.parse(creationTimestamp) > Date.parse(taken) : claimUid !== uid;
}
