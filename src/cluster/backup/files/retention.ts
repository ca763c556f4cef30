import { groupBy, uniqBy } from "es-toolkit";
import { parseBackupName } from "../../../formats/backup/file-name.ts";
import { type KEEP_REASONS, keepAsBefore, type StoredCopy } from "../../../formats/backup/kept-copy.ts";
import type { Retention } from "../../../formats/backup/schedule.ts";
import type { Castle } from "../../../spec/castle.ts";
import { omitUndefined } from "../../../spec/config-tree.ts";
import { DAY_MS } from "../../../support/units.ts";
import { rankCopies } from "./choose-copy.ts";
import { isFromFuture } from "./clock.ts";
import { mergeCopies } from "./copies.ts";
import { hasShrunk, listLost, nameData } from "./data-loss.ts";
import { isMarked } from "./kept-copies.ts";
import { findLevel, isDescribed, type StoredBackup } from "./stored-backups.ts";

export type RetentionKeys = Pick<
  Castle["backup"],
  "keep" | "keepDays" | "keepDaily" | "keepWeekly" | "keepMonthly"
>;

/** @param flags each overrides the key of castle.yaml */
export function resolveRetention(keys: RetentionKeys, flags: RetentionKeys = {}): Retention {
  return omitUndefined({
    count: flags.keep ?? keys.keep,
    days: flags.keepDays ?? keys.keepDays,
    daily: flags.keepDaily ?? keys.keepDaily,
    weekly: flags.keepWeekly ?? keys.keepWeekly,
    monthly: flags.keepMonthly ?? keys.keepMonthly,
  });
}

export function keepsAll(retention: Retention): boolean {
  return Object.values(retention).every((count) => count === 0);
}

type Taken = Pick<StoredBackup | StoredCopy, "taken">;

const countDays = ({ taken }: Taken) => Math.floor(new Date(taken).getTime() / DAY_MS);

/** Each numbers its periods in UTC. A week begins on Monday, and 1970 began on a Thursday. */
const TIERS = [
  { rule: "daily", findPeriod: countDays },
  { rule: "weekly", findPeriod: (one: Taken) => Math.floor((countDays(one) + 3) / 7) },
  { rule: "monthly", findPeriod: findMonth },
] as const;

function findMonth({ taken }: Taken): number {
  const date = new Date(taken);
  return date.getUTCFullYear() * 12 + date.getUTCMonth();
}

/** As in restic: the last backup of each of the latest periods that have one, and the oldest while the count is not used up. */
function selectTier(backups: readonly StoredBackup[], findPeriod: (one: Taken) => number, count = 0) {
  return [...new Set([...uniqBy(backups, findPeriod), ...backups.slice(-1)])].slice(0, count);
}

const readNamedDate = ({ name, taken }: StoredBackup) => parseBackupName(name) ?? { taken };

/** Without a counter, only its date places a backup, so one from the future has no known place. */
function isUnplaced(backup: StoredBackup, now: Date): boolean {
  return backup.origin?.counter === undefined && isFromFuture(readNamedDate(backup), now);
}

/** A save has only some volumes, and a backup that has failed its verification must not displace an intact one. */
function takesPlace(backup: StoredBackup, now: Date): boolean {
  return backup.origin?.save === undefined && backup.failure === undefined && !isUnplaced(backup, now);
}

/**
 * Returns the backups that no rule keeps. These never expire: the newest backup, the newest of each level of verification,
 * the newest that was taken with the Kubernetes API (only such a backup can create the claims), and pinned ones.
 * @param backups of one lineage, newest first
 */
export function findExpired(
  backups: readonly StoredBackup[],
  retention: Retention,
  now: Date,
): readonly StoredBackup[] {
  if (keepsAll(retention)) return [];
  const { count = 1, days } = retention;
  const counted = backups.filter((one) => takesPlace(one, now));
  const isYoung = (one: StoredBackup) =>
    days !== undefined && now.getTime() - readNamedDate(one).taken.getTime() <= days * DAY_MS;
  // A slow clock may have dated a backup too early, so all after the oldest young one are young.
  const lastYoung = backups.findLastIndex((one) => isYoung(one) && !isFromFuture(readNamedDate(one), now));
  const last = counted[count - 1];
  const lastCounted = last === undefined ? backups.length : backups.indexOf(last);
  const kept = new Set([
    ...backups.slice(0, Math.max(lastYoung, lastCounted) + 1),
    ...TIERS.flatMap(({ rule, findPeriod }) => selectTier(counted, findPeriod, retention[rule])),
    backups.find(({ proof }) => proof !== undefined),
    backups.find(({ proof }) => proof !== undefined && proof.level !== "data"),
    backups.find((one) => findLevel(one) === "apps"),
    counted.find(({ volumes }) => volumes?.withoutApi !== true),
  ]);
  return backups.filter(
    (one) => !kept.has(one) && !one.origin?.isPinned && !isYoung(one) && !isUnplaced(one, now),
  );
}

export interface KeptCopy extends StoredCopy {
  readonly reason: (typeof KEEP_REASONS)[number];
}

export interface RetentionPlan {
  /** The names of the backups to delete. */
  readonly removed: readonly string[];
  /** The snapshots that outlive their backups, and those that will because the newest backup lacks their data. */
  readonly kept: readonly KeptCopy[];
  /** Each claim's current snapshot. Nothing is deleted unless these pass a check. */
  readonly current: readonly StoredCopy[];
  /** The snapshots that need a record in NAME.kept. */
  readonly records: readonly StoredCopy[];
  /** The lineage's other snapshots. Their records are deleted. */
  readonly dropped: readonly StoredCopy[];
  /** The IDs of the dropped snapshots whose backups do not stay. They can be deleted from the repository. */
  readonly expired: readonly string[];
  /** The backups of other lineages, or with unknown origin or volumes. They are never deleted. */
  readonly unjudged: readonly StoredBackup[];
}

export interface RetentionRules {
  readonly lineage: string;
  readonly retention: Retention;
  readonly now: Date;
}

/** Decides which backups and snapshots to delete. @param copies from `listCopies` */
export function planRetention(
  backups: readonly StoredBackup[],
  rules: RetentionRules,
  copies = mergeCopies(backups),
): RetentionPlan {
  const isJudged = (one: StoredBackup) => isDescribed(one) && one.origin?.lineage === rules.lineage;
  const [judged, unjudged] = [backups.filter(isJudged), backups.filter((one) => !isJudged(one))];
  const removed = findExpired(judged, rules.retention, rules.now).map(({ name }) => name);
  const [skipped, gone] = [new Set(unjudged.map(({ name }) => name)), new Set(removed)];
  const staying = new Set(judged.map(({ name }) => name).filter((name) => !gone.has(name)));
  const stays = (copy: StoredCopy) => staying.has(copy.backup) || copy.isRenamed === true;
  const own = copies.filter((copy) => copy.origin?.lineage === rules.lineage && !skipped.has(copy.backup));
  const selectKept = prepareSelection(judged, rules);
  const claims = Object.values(groupBy(own, nameData)).map(selectKept);
  const all = claims.flatMap(({ kept }) => kept);
  const newest = judged.find(({ origin }) => origin?.save === undefined)?.name;
  const isLacked = ({ reason, backup, lostAt }: KeptCopy) =>
    reason === "loss"
      ? lostAt !== undefined
      : reason !== "tier" && backup !== newest && backup !== judged[0]?.name;
  const records = [...all.filter((one) => !stays(one)), ...own.filter((one) => stays(one) && isMarked(one))];
  const recorded = new Set(records.map(({ snapshot }) => snapshot));
  const dropped = own.filter(({ snapshot }) => !recorded.has(snapshot));
  return {
    removed,
    kept: all.filter((copy) => !stays(copy) || isLacked(copy)),
    current: claims.flatMap(({ current }) => (current?.isMissing === true ? [] : (current ?? []))),
    records,
    dropped,
    expired: dropped.filter((copy) => !stays(copy)).map(({ snapshot }) => snapshot),
    unjudged,
  };
}

/** Returns a function that takes one claim's snapshots, newest first, and selects those that would outlive their backups. */
function prepareSelection(backups: readonly StoredBackup[], { retention, now }: RetentionRules) {
  const counted = backups.filter((one) => takesPlace(one, now));
  // Counted from the backup before the newest, so that one run with a fast clock does not end the whole year.
  const yearAgo = Math.min(now.getTime(), counted[1]?.taken.getTime() ?? 0) - 366 * DAY_MS;
  const tiers = TIERS.map(({ rule, findPeriod }) => {
    const periods = new Set(selectTier(counted, findPeriod, retention[rule]).map(findPeriod));
    const isDefault = rule === "monthly" && retention.monthly === undefined;
    const isKept = (one: StoredCopy) =>
      isDefault ? Date.parse(one.taken) >= yearAgo : periods.has(findPeriod(one));
    return (history: readonly StoredCopy[]) => uniqBy(history, findPeriod).filter(isKept);
  });
  const restored = new Set(backups.flatMap(({ volumes }) => volumes?.restored ?? []));
  return (copies: readonly StoredCopy[]) => {
    const history = rankCopies(copies);
    const [current] = history;
    const usable = copies.filter((one) => !one.isMissing && !one.hasFailed && one.decision !== "released");
    const intact = usable.find(({ decision }) => decision === undefined);
    const inTiers = new Set(keepsAll(retention) ? copies : tiers.flatMap((select) => select(usable)));
    const lost = listLost(history);
    const lostAt = lost.reduce((latest, { lostAt: at = "" }) => (at > latest ? at : latest), "");
    const beforeLoss = new Set(lost[0] === undefined ? [] : history.slice(history.indexOf(lost[0])));
    const findReason = (copy: StoredCopy, keptUntil = ""): KeptCopy["reason"] | false => {
      if (copy.decision === "released") return false;
      if (copy.lostAt !== undefined || beforeLoss.has(copy) || copy.taken < lostAt) return "loss";
      if (copy.awaitedBy !== undefined) return "restore";
      if (copy === current || copy === intact) return "last";
      return keptUntil > (copies[0]?.taken ?? "") || keptUntil > now.toISOString()
        ? "earlier-release"
        : inTiers.has(copy) && !copy.isDeleted && "tier";
    };
    // The disks that newer snapshots have read, and the snapshots that were restored to those.
    const later = new Set<string | undefined>();
    const kept = copies.flatMap((copy): readonly KeptCopy[] => {
      // For other classes, 0.5.0 took `restored` from an annotation that stays when the data is lost.
      const isRestored =
        later.has(copy.snapshot) || (copy.source === undefined && restored.has(copy.snapshot));
      const isSuperseded = copy === copies[0] || later.has(copy.disk) || isRestored;
      if (copy.isMissing !== true) later.add(copy.disk).add(copy.restoredFrom);
      const keptUntil = keepAsBefore(
        copy,
        { isSuperseded, hasShrunk: hasShrunk(current ?? copy, copy) },
        now,
      );
      const reason = findReason(copy, keptUntil);
      return reason === false ? [] : [{ ...copy, keptUntil, reason }];
    });
    return { current, kept };
  };
}
