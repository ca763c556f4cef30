import type { Castle } from "../../../spec/castle.ts";
import { findClaimState, NOT_READ } from "../../backup/volumes/claim-states.ts";
import { isChecked } from "../../backup/volumes/claims/checked-mark.ts";
import type { SurveyedClaim } from "../../backup/volumes/selection.ts";
import { type BackupListing, listWithinTimeout, summarizeBackups } from "../../backup/find-backups.ts";
import type { CastleContext } from "../../context/context.ts";
import type { ClaimState } from "../../volumes/documents.ts";
import { HOUR_MS } from "../../../support/units.ts";
import type { Examination } from "../examination.ts";
import { examineClaims, type FoundClaims } from "../examine/examine.ts";
import type { Probes } from "../examine/probes.ts";

type ClaimProbes = Pick<Probes, "castle" | "kubeconfig" | "thorough" | "signal">;
type ExaminedData = Pick<Examination, "backups" | "volumes">;

/** The number of newest backups whose lists of volumes are read. */
const DETAILED_BACKUPS = 3;

/** Compares the cluster's claims with its backups. */
export async function examineData(context: CastleContext, probes: ClaimProbes): Promise<ExaminedData> {
  const examining = examineClaims(probes);
  const [listing, found] = await Promise.all([listBackups(context, examining), examining]);
  return compare(context, found, listing);
}

/** The same, but reads the backup location only if there are claims. */
export async function examineClaimedData(context: CastleContext, probes: ClaimProbes): Promise<ExaminedData> {
  const found = await examineClaims(probes);
  if ("unreachable" in found) return { volumes: found };
  if (found.claims.length === 0) return { volumes: { ...found, claims: [] } };
  return compare(context, found, await listBackups(context, Promise.resolve(found)));
}

function listBackups(context: CastleContext, cluster: Promise<FoundClaims>): Promise<BackupListing> {
  return listWithinTimeout(context, DETAILED_BACKUPS, { forClaims: true, cluster });
}

function compare({ castle, now }: CastleContext, found: FoundClaims, listing: BackupListing): ExaminedData {
  if ("unreachable" in found) return { backups: summarizeBackups(listing, []), volumes: found };
  const claims = found.claims.map((claim) => {
    if ("unreachable" in listing) return findClaimState(claim, undefined);
    const state = findClaimState(claim, listing);
    const overdue = isOverdue(castle, { claim, state }, now()) ? { overdue: true as const } : {};
    // Also a new claim may be in an older backup, if it was deleted and created again.
    if (state.protection !== "selected" || state.backup !== undefined || listing.unreadBefore === undefined)
      return { ...state, ...overdue };
    const unread = "none of the newest backups has it; castle volumes looks at all";
    const reason = state.reason === undefined ? unread : `${state.reason}; ${unread}`;
    return { ...state, ...overdue, reason };
  });
  return { backups: summarizeBackups(listing, claims), volumes: { ...found, claims } };
}

export interface JudgedClaim {
  readonly claim: Pick<SurveyedClaim, "request">;
  readonly state: ClaimState;
}

/** Whether a selected claim lacks a recent backup. With a schedule, a new one has until a run has missed it. */
export function isOverdue(
  { backup }: Pick<Castle, "backup">,
  { claim, state }: JudgedClaim,
  now: Date,
): boolean {
  const { protection } = state;
  if (backup.isOff === true || (protection !== "selected" && protection !== "backed-up")) return false;
  const isRecent = (time: string | undefined) =>
    time !== undefined && now.getTime() - Date.parse(time) < backup.maxAgeHours * HOUR_MS;
  // A claim that castle has created again has the data of the earlier one.
  if ((protection === "backed-up" || isChecked(claim.request)) && isRecent(state.backup?.taken)) return false;
  const isMissed = state.reason?.includes(NOT_READ) === true;
  return backup.schedule === undefined || isMissed || !isRecent(claim.request.metadata.creationTimestamp);
}
