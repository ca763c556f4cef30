import {
  mayBeUnread,
  type ReadBackups,
  readNewestBackups,
} from "../../cluster/backup/files/newest-backups.ts";
import type { Reader } from "../../cluster/backup/files/origin.ts";
import type { BackupPlace } from "../../cluster/backup/files/rotated-secrets.ts";
import { cacheReads } from "../../clients/storage/listed-files.ts";
import { matchesPattern } from "../../support/pattern.ts";
import type { SurveyedClaim } from "../../cluster/backup/volumes/selection.ts";

export interface ClaimSearch {
  /** NAMESPACE/NAME, with wildcards. */
  readonly patterns: readonly string[];
  /** The cluster's claims; undefined if they cannot be read. */
  readonly bound: Promise<readonly Pick<SurveyedClaim, "claim" | "request">[] | undefined>;
  /** Gets the error that has ended the search among the older backups. */
  readonly warn: (error: unknown) => undefined;
}

const [FIRST_COUNT, GROWTH] = [3, 4];

/** Reads from the newest backup until it has a copy of each claim that matches a pattern, or knows that there is none. */
export async function searchBackups(
  { storage, castle }: BackupPlace,
  reader: Reader,
  wanted: ClaimSearch,
): Promise<ReadBackups> {
  const place = { storage: cacheReads(storage), castle };
  const read = (count: number) => readNewestBackups(place, { reader, count, forClaims: true });
  let found = await read(FIRST_COUNT);
  for (let count = FIRST_COUNT * GROWTH; !(await isAnswered(found, wanted)); count *= GROWTH) {
    const more = await read(count).catch(wanted.warn);
    if (more === undefined) break;
    found = more;
  }
  return found;
}

async function isAnswered(found: ReadBackups, { patterns, bound }: ClaimSearch): Promise<boolean> {
  const { copies, unreadBefore } = found;
  if (unreadBefore === undefined) return true;
  // An older copy, such as the verified one, may not be the claim's newest.
  const recent = copies.filter(({ taken }) => new Date(taken) >= unreadBefore);
  const saved = new Set(recent.flatMap(({ claim, covers = [] }) => [claim, ...covers]));
  if (patterns.some((pattern) => !pattern.includes("*") && !saved.has(pattern))) return false;
  return ((await bound) ?? [])
    .filter(({ claim }) => patterns.some((pattern) => matchesPattern(claim, pattern)))
    .every((one) => saved.has(one.claim) || !mayBeUnread(found, one.request.metadata.creationTimestamp));
}
