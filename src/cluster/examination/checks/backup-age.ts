import { isFromFuture } from "../../backup/files/clock.ts";
import type { Drill } from "../../../formats/backup/sidecars.ts";
import { describeDrill } from "../../backup/files/stored-backups.ts";
import type { Examination } from "../examination.ts";
import { DAY_MS, HOUR_MS } from "../../../support/units.ts";
import { critical, suggest, warning } from "../advice.ts";
import { onCluster, type Rule } from "../rule.ts";
import type { HintedMessage } from "../../../support/errors/castle-error.ts";

const MAX_PROOF_DAYS = 90;
const VERIFY = "castle backup verify";

const formatDrill = (drill: Drill) => `${describeDrill(drill)} on ${drill.at.slice(0, 10)}`;

export const backupAge: Rule = {
  id: "backup-age",
  title: "The latest backup is recent, and a backup has been verified",
  explainSkip: (examination) => {
    const { isOff, isSelectionOnly } = examination.castle.backup;
    if (isOff === true) return "castle.yaml has backup: off";
    if (isSelectionOnly === true) return "castle.yaml has no backup.to or backup.maxAgeHours";
    return awaitsFirstRun(examination) && "the schedule has not run yet";
  },
  describe: ({ backups }) =>
    (backups && "drill" in backups && backups.drill && formatDrill(backups.drill)) || undefined,
  explainLimit: ({ backups }) => {
    if (backups === undefined || "unreachable" in backups || backups.verified === undefined) return undefined;
    const { level, lacks } = backups.verified;
    const others = backups.drill?.others.join(", ") ?? "";
    const limits = [
      ...(lacks.length === 0 ? [] : [`the verified backup lacks the data of ${lacks.join(", ")}`]),
      ...(level === "data" ? ["the verification read the data, but started no cluster"] : []),
      ...(others === "" ? [] : [`the last drill did not start these with their data: ${others}`]),
    ];
    return limits.join("; ") || undefined;
  },
  diagnose: onCluster(({ castle, at, backups }) => {
    if (backups === undefined) return { unknown: "the backups were not checked" };
    if ("unreachable" in backups) return { unknown: backups.unreachable };
    const { place, newest, lacks = [], proved, failed, drill } = backups;
    const { maxAgeHours } = castle.backup;
    const advice = suggest("castle backup verify --new");
    if (newest === undefined) return [critical(place, "has no backup of this cluster", advice)];
    const hours = Math.floor((at.getTime() - newest.getTime()) / HOUR_MS);
    if (hours >= maxAgeHours) {
      const message = `the newest backup is ${hours} hours old; the limit is ${maxAgeHours}`;
      return [warning(place, message, advice)];
    }
    if (lacks.length > 0) return [warning(place, `the newest backup lacks ${lacks.join(", ")}`, advice)];
    if (failed !== undefined) return [warning(failed, "it failed its verification", advice)];
    if (drill?.passed === false)
      return [warning(drill.backup, "it failed a drill", suggest(`${VERIFY} --apps`))];
    const clockFix = `check this machine's clock; ${advice.fix}`;
    if (isFromFuture({ taken: newest }, at))
      return [warning(place, "the newest backup is dated in the future", clockFix)];
    if (proved) return [];
    return [warning(place, "no backup has been verified", suggest(VERIFY))];
  }),
};

function awaitsFirstRun({ castle, at, backups, schedule }: Examination): boolean {
  if (backups === undefined || "unreachable" in backups || backups.newest !== undefined) return false;
  if (schedule === undefined || "unreachable" in schedule) return false;
  const { installed, succeeded, failure } = schedule;
  const isNew = at.getTime() - installed.getTime() < castle.backup.maxAgeHours * HOUR_MS;
  return isNew && succeeded === undefined && failure === undefined;
}

/** A reminder, which does not make the cluster unhealthy. */
export function findOldVerification({ at, backups }: Examination): readonly HintedMessage[] {
  if (backups === undefined || "unreachable" in backups || backups.provedAt === undefined) return [];
  const days = Math.floor((at.getTime() - backups.provedAt.getTime()) / DAY_MS);
  return days > MAX_PROOF_DAYS
    ? [{ message: `No backup has been verified for ${days} days`, hint: VERIFY }]
    : [];
}
