import type { Report } from "../../../support/journal/step.ts";
import { readRecords, writeRecord } from "./kept-copies.ts";
import { isFromFuture, isMisdated, isMisdatedCopy, isUnchecked, mayBeOn, selectOrdered } from "./order.ts";
import type { BackupPlace } from "./rotated-secrets.ts";
import { formatOrigin, readBackups, readFileless, storeVerified } from "./stored-backups.ts";

interface DatingRun extends BackupPlace {
  /** As in `Origin`. The backups of other hypervisors are left alone. */
  readonly hypervisor: string;
  readonly report: Report;
  readonly now: () => Date;
}

const NEVER = new Date(0).toISOString();

/**
 * Returns a date after those of all backups in the location. If one is dated next year, either its clock was wrong or
 * this one is. In both cases it was taken earlier, so it gets a date just before the new one.
 * @param clockError how far a node's clock is behind `now`, in milliseconds. Either of the two may be right
 */
export async function dateBackup(run: DatingRun, clockError = 0) {
  const found = await readDates(run);
  const time = run.now().getTime();
  const [early, late] = [time - Math.max(0, clockError), new Date(time - Math.min(0, clockError))];
  const oldestFirst = [...found.dates].toSorted(([, one], [, other]) => one.getTime() - other.getTime());
  const past = oldestFirst.filter(([, taken]) => !isFromFuture({ taken }, late));
  const future = oldestFirst.slice(past.length).map(([name]) => name);
  // The milliseconds give different names to two backups that start together.
  const taken = Math.max(early, (past.at(-1)?.[1].getTime() ?? 0) + future.length + 1 + (time % 1000));
  const corrected: string[] = [];
  // Oldest first, so that the order is right even if this is interrupted.
  for (const [index, name] of future.entries()) {
    const date = new Date(taken - future.length + index).toISOString();
    if (await correctDate(run, found, { name, date, now: late })) corrected.push(name);
  }
  if (corrected.length > 0) {
    const others = corrected.length > 1 ? `, and ${corrected.length - 1} before it` : "";
    run.report({
      type: "warning",
      message: `Dated in the future, and now counted as taken just before ${new Date(taken).toISOString()}: ${corrected.at(-1)}${others}`,
      hint: "if that time is wrong, correct this machine's clock, and check the time servers in network.ntp",
    });
  }
  const unchecked = found.backups.find((one) => isUnchecked(one) && !future.includes(one.name));
  return {
    taken: new Date(taken),
    lastUnchecked: unchecked?.taken.toISOString() ?? NEVER,
    /** The clock by which retention measures ages. */
    now: () => new Date(run.now().getTime() + taken - time),
  };
}

/** `dates` also has those of the backups of which only a list or kept snapshots are left. */
async function readDates({ storage, castle, hypervisor }: DatingRun) {
  const [stored, fileless, kept] = await Promise.all([
    readBackups(storage, castle, 0),
    readFileless(storage, castle),
    readRecords(storage, castle),
  ]);
  const isRelated = (one: Parameters<typeof mayBeOn>[0]) => mayBeOn(one, hypervisor);
  const [lists, records] = [[...stored, ...fileless].filter(isRelated), kept.filter(isRelated)];
  const dates = new Map(records.map(({ backup, taken }) => [backup, new Date(taken)]));
  for (const { name, taken } of lists) dates.set(name, taken);
  return { backups: stored.filter(isRelated), lists, records, dates };
}

/** Returns false if the backup's place is unknown. It is then marked, so that it is not the newest on its date. */
async function correctDate(
  { storage, castle }: BackupPlace,
  { backups, lists, records }: Awaited<ReturnType<typeof readDates>>,
  { name, date, now }: { readonly name: string; readonly date: string; readonly now: Date },
): Promise<boolean> {
  const [list, copies] = [
    lists.find((one) => one.name === name),
    records.filter((one) => one.backup === name),
  ];
  // Without an origin, there is no file to correct.
  if (list !== undefined && (list.origin === undefined || list.origin.isMisdated === true)) return false;
  const isUnknown = list
    ? isMisdated(list, backups, now)
    : copies.some((copy) => isMisdatedCopy(copy, selectOrdered(backups, now), now));
  const change = isUnknown ? { isMisdated: true } : { taken: date };
  for (const copy of copies) await writeRecord(storage, castle, { ...copy, ...change });
  const origin = list?.origin && { lastUnchecked: NEVER, ...list.origin, ...change };
  if (origin !== undefined) await storeVerified(storage, ...formatOrigin(name, origin));
  return !isUnknown;
}
