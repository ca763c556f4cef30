// The dashboard's page uses this file too, so it imports only types.
import type { ClaimState } from "./documents.ts";

export const SELECTION_HINT = "add it to backup.volumes.include or backup.volumes.exclude in castle.yaml";

const LABELS = {
  "backed-up": "backed up",
  selected: "not backed up yet",
  excluded: "excluded",
  unprotected: "not protected",
  unknown: "unknown",
} as const;

/** For example "backed up 3 hours ago, verified". */
export function describeProtection(state: ClaimState, now: Date): string {
  const { protection, reason, remark, backup } = state;
  if (protection !== "backed-up" || backup === undefined)
    return reason === undefined ? LABELS[protection] : `${LABELS[protection]}: ${reason}`;
  const age = formatAge(backup.taken, now);
  const clauses =
    state.finding === undefined
      ? [`${LABELS[protection]} ${age}, ${describeVerification(state, now)}`, remark, reason]
      : [reason, `last copied ${age}`, remark];
  return clauses.filter((clause) => clause !== undefined).join("; ");
}

function describeVerification({ backup, verified }: ClaimState, now: Date): string {
  if (verified === undefined) return "not verified";
  const level = verified.level === "data" ? " (data only)" : "";
  return verified.backup === backup?.name
    ? `verified${level}`
    : `an earlier backup verified ${formatAge(verified.at, now)}${level}`;
}

export function formatAge(time: string, now: Date): string {
  const minutes = Math.floor((now.getTime() - Date.parse(time)) / 60_000);
  if (minutes < 2) return "just now";
  if (minutes < 120) return `${minutes} minutes ago`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours} hours ago` : `${Math.floor(hours / 24)} days ago`;
}
