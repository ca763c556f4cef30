import type { StoredCopy } from "../../../formats/backup/kept-copy.ts";
import { type Dated, sortNewestFirst } from "../../../formats/backup/order.ts";
import type { HintedMessage } from "../../../support/errors/castle-error.ts";
import { memoize } from "../../../support/memoize.ts";
import { describeSize } from "./copies.ts";
import { findLost, hasLostMost, nameData } from "./data-loss.ts";
import { describeOrigin, isSelectable, type Reader, sortByOrigin } from "./origin.ts";

export interface WantedClaim extends Pick<StoredCopy, "source"> {
  /** NAMESPACE/CLAIM */
  readonly claim: string;
  /** NAMESPACE/NAME of its CloudNativePG cluster. A base backup also serves a claim that was created after it. */
  readonly database?: string | undefined;
}

export interface ChosenCopy<T> {
  /** What a restore gets. */
  readonly copy: T;
  /** The last known state of the claim. It is `copy`, unless a loss has left it without files. */
  readonly current: T;
  /** Has data that `current` has lost. */
  readonly lost: T | undefined;
  /** The claim's newest copy of all, if that is passed over. */
  readonly skipped: T | undefined;
  /** All of its copies, the preferred ones first. */
  readonly history: readonly T[];
}

/**
 * Answers "which copy of this claim?" for every command: the newest of the nearest lineage. It passes over those that the
 * owner has replaced by restoring another, those that the repository lacks, and, while a loss is reported, empty ones.
 * @param copies newest first, as from `listCopies`
 */
export function chooseCopy<T extends StoredCopy>(
  copies: readonly T[],
  reader: Reader,
  wanted: WantedClaim,
): ChosenCopy<T> | undefined {
  const all = listByClaim(copies, wanted).filter(({ origin }) => isSelectable(origin, reader));
  const history = rankCopies(sortByOrigin(all, reader));
  const [current] = history;
  if (current === undefined) return undefined;
  const lost = findLost(history);
  const copy = (lost && history.find(({ files }) => files > 0)) ?? current;
  return { copy, current, lost, history, skipped: all[0] === current ? undefined : all[0] };
}

/** Puts the replaced copies after the others, and the missing ones last. */
export function rankCopies<T extends StoredCopy>(copies: readonly T[]): readonly T[] {
  const rank = ({ isMissing, decision }: T) => (isMissing === true ? 2 : Number(decision === "replaced"));
  return copies.toSorted((one, other) => rank(one) - rank(other));
}

const indexes = new WeakMap<readonly StoredCopy[], ReadonlyMap<string, readonly number[]>>();

/** Indexes the copies once, so that choosing for every claim takes linear time. */
function listByClaim<T extends StoredCopy>(copies: readonly T[], wanted: WantedClaim): readonly T[] {
  const index = memoize(indexes, copies, () => {
    const positions = new Map<string, number[]>();
    for (const [position, copy] of copies.entries())
      for (const name of new Set([copy.claim, nameData(copy), ...(copy.covers ?? [])]))
        memoize(positions, name, () => []).push(position);
    return positions;
  });
  const found = new Set(
    [wanted.claim, nameData(wanted), `database ${wanted.database}`].flatMap((name) => index.get(name) ?? []),
  );
  return [...found].toSorted((one, other) => one - other).flatMap((position) => copies[position] ?? []);
}

/** The copies of a backup that the owner has named, and the older ones. Its own count, whatever has happened since. */
export function listUpTo(
  copies: readonly StoredCopy[],
  backup: Dated & { readonly name: string },
): readonly StoredCopy[] {
  const sorted = sortNewestFirst([backup, ...copies.filter((copy) => copy.backup !== backup.name)]);
  const own = copies.filter((copy) => copy.backup === backup.name);
  return [
    ...own.map((copy) => (copy.decision === "replaced" ? { ...copy, decision: undefined } : copy)),
    ...sorted.slice(sorted.indexOf(backup) + 1).filter((one) => "snapshot" in one),
  ];
}

/** The loss, with the command that restores the data. */
export function describeLoss({ current, lost }: ChosenCopy<StoredCopy>): HintedMessage | undefined {
  if (lost === undefined) return undefined;
  const cause =
    lost.isWiped === true && !hasLostMost(current, lost)
      ? "is on a new or wiped volume that castle did not fill"
      : "has lost most of its data";
  return {
    message: `${current.claim} ${cause}: the backup of ${current.taken} has ${describeSize(current)}, and that of ${lost.taken} has ${describeSize(lost)}`,
    hint: `castle volumes restore ${lost.claim} --from ${lost.backup} (this replaces the claim's current files; --as NAME keeps them)`,
  };
}

export interface DataLoss extends HintedMessage {
  readonly claim: string;
}

/** The loss as a finding about the running claim. */
export function toLossFinding(chosen: ChosenCopy<StoredCopy> | undefined): DataLoss | undefined {
  const loss = chosen && describeLoss(chosen);
  return (
    loss && {
      claim: chosen.current.claim,
      message: loss.message,
      hint: `${loss.hint}, then castle backup; or, if the data was removed on purpose: castle backup prune --release ${chosen.lost?.claim}`,
    }
  );
}

/** The losses of the claims in this backup. */
export function listLosses(
  copies: readonly StoredCopy[],
  reader: Reader,
  backup: string | undefined,
): readonly DataLoss[] {
  return copies.flatMap(
    (copy) => (copy.backup === backup && toLossFinding(chooseCopy(copies, reader, copy))) || [],
  );
}

/** Why the owner may want another copy than the one that was chosen. */
export function explainChoice(chosen: ChosenCopy<StoredCopy>): readonly HintedMessage[] {
  const { copy, current, skipped } = chosen;
  const loss = describeLoss(chosen);
  return [
    loss &&
      copy === current && {
        message: `${loss.message}. The newer copy is used`,
        hint: `to get the older one instead: ${loss.hint}`,
      },
    loss &&
      copy !== current && {
        message: `${loss.message}. The last copy with files is used`,
        hint: "castle backup list",
      },
    skipped && {
      message: `A newer backup of ${copy.claim} is not used: ${explainSkip(skipped)}`,
      hint:
        skipped.isMissing === true
          ? "castle backup list"
          : `to use that one: castle volumes restore ${skipped.claim} --from ${skipped.backup}`,
    },
    copy.hasFailed === true && {
      message: `${copy.claim} has failed the verification of ${copy.backup}`,
      hint: "castle backup list shows the other backups",
    },
  ].flatMap((one) => one || []);
}

function explainSkip({ isMissing, decision, origin }: StoredCopy): string {
  if (isMissing === true) return "the repository lacks its snapshot";
  if (decision === "replaced" || origin === undefined) return "you have restored another one since";
  return `it is from another origin, ${describeOrigin(origin)}`;
}
