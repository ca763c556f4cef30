import { describeConsistency, describeInconsistentDatabase } from "../files/consistency.ts";
import { describeSize, findLoss, mergeCopies, type StoredCopy } from "../files/copies.ts";
import { describeOrigin, isSameOrigin } from "../files/origin.ts";
import type { StoredBackup } from "../files/stored-backups.ts";
import { isChecked, wasRestoredFrom } from "./claims/checked-mark.ts";
import { type Choice, findDatabase, type SurveyedClaim } from "./selection.ts";
import type { ClaimState } from "../../volumes/documents.ts";

export const NOT_READ = "the newest backup could not read it";

export type Subject = Choice & Pick<SurveyedClaim, "claim"> & Partial<Pick<SurveyedClaim, "request">>;

/**
 * Combines what castle.yaml selects with what the backups contain.
 * @param backups the cluster's own first, then the newest; undefined if they cannot be listed
 * @param all from `listCopies`
 */
export function findClaimState(
  subject: Subject,
  backups: readonly StoredBackup[] | undefined,
  all = mergeCopies(backups ?? []),
): ClaimState {
  const { claim, choice, reason } = subject;
  const named = all.filter((copy) => copy.claim === claim || copy.covers?.includes(claim));
  // In a shared location, the newest copy may be another cluster's.
  const own = named.filter(
    ({ origin }) => origin === undefined || isSameOrigin(backups?.[0]?.origin, origin),
  );
  const listed = own.length > 0 ? own : named;
  const copies = listed.filter(({ isMissing }) => isMissing !== true);
  const [newest] = copies;
  const current = copies.filter((copy) => !isOfEarlierClaim(copy, subject));
  const proved = backups?.find(({ name, proof }) => proof && current.some(({ backup }) => backup === name));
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
  if (backups === undefined)
    return { ...found, protection: "unknown", reason: "the backups cannot be listed" };
  const state = { ...found, ...judgeCurrent(current) };
  const problem = judgeCopies(all, listed, newest);
  if (problem !== undefined) return { ...state, ...problem };
  if (newest !== undefined && current.length === 0) return { ...state, ...judgeRecreated(subject, newest) };
  return { ...state, ...judgeNewest(claim, backups, newest) };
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

/** @param listed the claim's copies, of which `newest` is the first that exists */
function judgeCopies(
  all: readonly StoredCopy[],
  [first]: readonly StoredCopy[],
  newest: StoredCopy | undefined,
) {
  const loss = newest && findLoss(all, newest);
  if (loss !== undefined)
    return {
      reason: "most of its data was gone at its last backup",
      finding: { message: loss.message, hint: loss.hint },
    };
  if (first?.isMissing !== true) return undefined;
  const message = `The snapshot of ${first.claim} in ${first.backup} is missing from the repository`;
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

function judgeNewest(claim: string, backups: readonly StoredBackup[], copy: StoredCopy | undefined) {
  // A save has not tried to read the claims that it lacks.
  const { volumes, origin } = backups.find((one) => !one.origin?.save || one.name === copy?.backup) ?? {};
  if (copy === undefined && origin?.hasVolumes === true && volumes === undefined)
    return { protection: "unknown", reason: "the newest backup's list of volumes cannot be read" } as const;
  const hasFailed = volumes?.missing.some((gap) => gap.claim === claim) === true;
  const source = copy?.origin;
  const isOther = backups.some(
    (one) => one.isFromOtherHosts && one.origin?.hypervisor === source?.hypervisor,
  );
  const reasons = [
    source && isOther && `that backup is from another origin, ${describeOrigin(source)}`,
    hasFailed && NOT_READ,
  ];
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
