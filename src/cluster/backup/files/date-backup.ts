import type { Report } from "../../../support/journal/step.ts";
import { readRecords, writeRecord } from "./kept-copies.ts";
import { isFromFuture, isMisdated, isMisdatedCopy, isUnchecked, mayBeOn } from "./order.ts";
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
  const { storage, castle, hypervisor, report } = run;
  const isRelated = (one: Parameters<typeof mayBeOn>[0]) => mayBeOn(one, hypervisor);
  const [stored, fileless, kept] = await Promise.all([
    readBackups(storage, castle, 0),
    readFileless(storage, castle),
    readRecords(storage, castle),
  ]);
  const [backups, records] = [stored.filter(isRelated), kept.filter(isRelated)];
  const lists = new Map([...backups, ...fileless.filter(isRelated)].map((one) => [one.name, one]));
  const copies = records.map(({ backup, taken }) => ({ name: backup, taken: new Date(taken) }));
  const dates = new Map([...copies, ...lists.values()].map(({ name, taken }) => [name, taken]));
  const time = run.now().getTime();
  const [early, late] = [time - Math.max(0, clockError), new Date(time - Math.min(0, clockError))];
  const oldestFirst = [...dates].toSorted(([, one], [, other]) => one.getTime() - other.getTime());
  const past = oldestFirst.filter(([, taken]) => !isFromFuture({ taken }, late));
  const future = oldestFirst.slice(past.length).map(([name]) => name);
  // The milliseconds give different names to two backups that start together.
  const taken = Math.max(early, (past.at(-1)?.[1].getTime() ?? 0) + future.length + 1 + (time % 1000));

  const ordered = backups.filter((one) => !isMisdated(one, backups, late));
  const corrected: string[] = [];
  // Oldest first, so that the order is right even if this is interrupted.
  for (const [index, name] of future.entries()) {
    const [list, own] = [lists.get(name), records.filter(({ backup }) => backup === name)];
    // The correction would have no file to go into.
    if (list !== undefined && list.origin === undefined) continue;
    const isUnknown = list
      ? isMisdated(list, backups, late)
      : own.some((copy) => isMisdatedCopy(copy, ordered, late));
    if (isUnknown && (list?.origin ?? own[0])?.isMisdated === true) continue;
    const date = new Date(taken - future.length + index).toISOString();
    const change = isUnknown ? { isMisdated: true } : { taken: date };
    for (const copy of own) await writeRecord(storage, castle, { ...copy, ...change });
    if (list?.origin !== undefined)
      await storeVerified(
        storage,
        ...formatOrigin(name, { lastUnchecked: NEVER, ...list.origin, ...change }),
      );
    if (!isUnknown) corrected.push(name);
  }
  if (corrected.length > 0) {
    const others = corrected.length > 1 ? `, and ${corrected.length - 1} before it` : "";
    report({
      type: "warning",
      message: `Dated in the future, and now counted as taken just before ${new Date(taken).toISOString()}: ${corrected.at(-1)}${others}`,
      hint: "if that time is wrong, correct this machine's clock, and check the time servers in network.ntp",
    });
  }
  const unchecked = backups.find((one) => isUnchecked(one) && !future.includes(one.name));
  return {
    taken: new Date(taken),
    lastUnchecked: unchecked?.taken.toISOString() ?? NEVER,
    /** The clock by which retention measures ages. */
    now: () => new Date(run.now().getTime() + taken - time),
  };
}
