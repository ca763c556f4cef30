import { describeProtection, SELECTION_HINT } from "../../../cluster/volumes/claim-text.ts";
import type { Hold } from "../../../cluster/backup/volumes/holds.ts";
import { formatClaim } from "../../../manifests/platform/storage/layout.ts";
import type { Check } from "../check.ts";
import type { Examination } from "../examination.ts";
import { criticalFinding, type Finding, warningFinding } from "../../../manifests/read/finding.ts";

const UNREAD = { unreachable: "the claims were not read" };

export const volumeHolds: Check = {
  id: "volume-holds",
  title: "No volume waits for an unfinished command",
  appliesTo: ({ volumes }) => volumes !== undefined,
  judge: ({ volumes = UNREAD }) =>
    "unreachable" in volumes ? { unknown: volumes.unreachable } : volumes.holds.map(describeHold),
};

export function describeHold({ claim, command, recovery }: Hold): Finding & { readonly fix: string } {
  return {
    severity: "critical",
    // With the claim's own name, the doctor would hide this behind its finding that the claim is pending.
    object: `Volume ${formatClaim(claim)}`,
    message: recovery
      ? "its pods cannot start until its data is restored"
      : "its pods are stopped for a command that is running or was interrupted",
    fix: command || "castle up",
  };
}

export const volumeBackups: Check = {
  id: "volume-backups",
  title: "Every claim is selected for backups or excluded, and none is known to have lost data",
  appliesTo: ({ volumes }) => volumes !== undefined,
  explainSkip: (examination) => listLosses(examination).length === 0 && explainSkip(examination),
  explainLimit: (examination) => {
    const { at, volumes = UNREAD } = examination;
    const hasFindings = explainSkip(examination) === false;
    const groups = new Map<string, readonly string[]>();
    for (const state of "unreachable" in volumes ? [] : volumes.claims) {
      if (state.protection === "backed-up" && state.reason === undefined) continue;
      if (state.finding !== undefined || (state.protection === "unprotected" && hasFindings)) continue;
      const text = describeProtection(state, at);
      groups.set(text, [...(groups.get(text) ?? []), state.claim]);
    }
    return [...groups].map(([text, claims]) => `${claims.join(", ")} (${text})`).join("; ") || undefined;
  },
  judge: (examination) => {
    const { at, volumes = UNREAD } = examination;
    if ("unreachable" in volumes) return { unknown: volumes.unreachable };
    const unprotected = volumes.claims
      .filter(({ protection }) => protection === "unprotected" && explainSkip(examination) === false)
      .map((state) => warningFinding(`Volume ${state.claim}`, describeProtection(state, at), SELECTION_HINT));
    return [...listLosses(examination), ...unprotected];
  },
};

function listLosses({ volumes = UNREAD }: Examination): readonly Finding[] {
  return ("unreachable" in volumes ? [] : volumes.claims).flatMap(({ claim, finding }) =>
    finding === undefined ? [] : criticalFinding(`Volume ${claim}`, finding.message, finding.hint),
  );
}

/** The selection that `init` and `adopt` write does not yet mean that the owner relies on backups. */
function explainSkip({ castle: { backup }, backups }: Examination): string | false {
  const hasNone = backups !== undefined && "place" in backups && backups.newest === undefined;
  return backup.to === undefined && hasNone && "the cluster has no backup yet";
}
