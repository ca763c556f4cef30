import type { StoredBackup } from "../backup/stored-backups.ts";
import type { ClaimState } from "./claim-text.ts";
import type { Choice } from "./selection.ts";

/**
 * Combines what castle.yaml selects with what the backups contain.
 * @param backups newest first; undefined if they cannot be listed
 */
export function findClaimState(
  { claim, choice, reason }: Choice & { readonly claim: string },
  backups: readonly StoredBackup[] | undefined,
): ClaimState {
  const copies = (backups ?? []).filter((backup) => hasClaim(backup, claim));
  const [newest] = copies;
  const proved = copies.find(({ proof }) => proof !== undefined);
  const found = {
    claim,
    backup: newest && { name: newest.name, taken: newest.taken.toISOString() },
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
  return { ...found, ...judgeSelected(claim, backups) };
}

function judgeSelected(
  claim: string,
  backups: readonly StoredBackup[] | undefined,
): Pick<ClaimState, "protection" | "reason"> {
  if (backups === undefined) return { protection: "unknown", reason: "the backups cannot be listed" };
  const { volumes, origin } = backups[0] ?? {};
  const hasFailed = volumes?.missing.some((gap) => gap.claim === claim) === true;
  const reason = hasFailed ? "the newest backup could not read it" : undefined;
  if (backups.some((backup) => hasClaim(backup, claim))) return { protection: "backed-up", reason };
  if (origin?.hasVolumes === true && volumes === undefined)
    return { protection: "unknown", reason: "the newest backup's list of volumes cannot be read" };
  return { protection: "selected", reason };
}

function hasClaim({ volumes }: StoredBackup, claim: string): boolean {
  return volumes?.held.some((held) => held.claim === claim || held.covers?.includes(claim)) === true;
}
