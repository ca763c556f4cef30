import { describeProtection, SELECTION_HINT } from "../../volumes/claim-text.ts";
import type { ClaimState } from "../../volumes/documents.ts";
import type { HostFolder } from "../../volumes/host-folders.ts";
import type { Examination } from "../examination.ts";
import { type Advice, critical, suggest, warning } from "../advice.ts";
import { type FindingBody, onCluster, type Rule, type Verdict } from "../rule.ts";

type DataExamination = Pick<Examination, "castle" | "at" | "volumes" | "backups">;

const MAX_NAMED_CLAIMS = 5;

export const volumeBackups: Rule = {
  id: "volume-backups",
  title: "All data has a recent backup or is excluded, and none is known to be lost",
  appliesTo: ({ volumes }) => volumes !== undefined,
  explainSkip: (examination) =>
    examination.castle.backup.isOff === true &&
    listLosses(listClaims(examination)).length === 0 &&
    "castle.yaml has backup: off",
  explainLimit: (examination) => {
    if (examination.castle.backup.isOff === true) return undefined;
    const groups = new Map<string, readonly string[]>();
    for (const state of listClaims(examination)) {
      const { protection, reason, remark, finding, inconsistentDatabase, overdue } = state;
      if (protection === "unprotected" || protection === "unknown" || finding !== undefined) continue;
      const note = reason ?? (inconsistentDatabase === undefined ? remark : undefined);
      if (note === undefined && (protection === "backed-up" || overdue === true)) continue;
      const text = describeProtection(state, examination.at);
      groups.set(text, [...(groups.get(text) ?? []), state.claim]);
    }
    return [...groups].map(([text, claims]) => `${claims.join(", ")} (${text})`).join("; ") || undefined;
  },
  diagnose: onCluster(judgeData),
};

/** Whether backups protect the claims and the `hostPath` folders. With `backup: off`, only a loss is a finding. */
export function judgeData(examination: DataExamination): Verdict {
  const { castle, at, backups, volumes = { unreachable: "the claims were not read" } } = examination;
  const losses = listLosses(listClaims(examination));
  if (castle.backup.isOff === true) return losses;
  if ("unreachable" in volumes) return { unknown: volumes.unreachable };
  const { claims, hostFolders } = volumes;
  const findings = [
    ...losses,
    ...listOverdue(claims, castle.backup.maxAgeHours),
    ...claims.flatMap(({ claim, inconsistentDatabase: found }) =>
      found === undefined ? [] : warning(`Volume ${claim}`, found.message, found.hint),
    ),
    ...claims
      .filter(({ protection }) => protection === "unprotected")
      .map((state) => warning(`Volume ${state.claim}`, describeProtection(state, at), SELECTION_HINT)),
    ...hostFolders.filter(({ isExcluded }) => !isExcluded).map(describeHostFolder),
  ];
  const unknown = claims.find(({ protection }) => protection === "unknown");
  if (unknown === undefined) return findings;
  const cause =
    backups !== undefined && "unreachable" in backups ? backups.unreachable : (unknown.reason ?? "");
  if (findings.length === 0) return { unknown: cause };
  return [...findings, warning("Backups", `their state is unknown: ${cause}`, suggest("castle backup list"))];
}

export function describeHostFolder({ workload, node, path }: HostFolder): FindingBody & Advice {
  return {
    severity: "warning",
    object: `Workload ${workload}`,
    message: `keeps data in ${path} on ${node ?? "its node"}, and backups do not contain a hostPath without a claim`,
    fix: `move the data into a claim; or, if it needs no backup, add ${path} to backup.volumes.exclude in castle.yaml`,
  };
}

function listClaims({ volumes }: DataExamination): readonly ClaimState[] {
  return volumes === undefined || "unreachable" in volumes ? [] : volumes.claims;
}

function listLosses(claims: readonly ClaimState[]): readonly FindingBody[] {
  return claims.flatMap(({ claim, finding }) =>
    finding === undefined ? [] : critical(`Volume ${claim}`, finding.message, finding.hint),
  );
}

/** One finding for all claims without a backup, and one for those with an old one, because one command fixes them. */
function listOverdue(claims: readonly ClaimState[], maxAgeHours: number): readonly FindingBody[] {
  const overdue = claims.filter((state) => state.overdue === true && state.finding === undefined);
  const groups = new Map([
    ["no backup", overdue.filter(({ protection }) => protection === "selected")],
    [
      `no backup from the last ${maxAgeHours} hours`,
      overdue.filter(({ protection }) => protection === "backed-up"),
    ],
  ]);
  return [...groups].flatMap(([lack, states]) => {
    if (states.length === 0) return [];
    const names = states.slice(0, MAX_NAMED_CLAIMS).map(({ claim }) => claim);
    const more = states.length > names.length ? `, and ${states.length - names.length} more` : "";
    const [noun, verb] = states.length === 1 ? ["Volume", "has"] : ["Volumes", "have"];
    return warning(
      `${noun} ${names.join(", ")}${more}`,
      `${verb} ${lack}`,
      suggest(
        "castle backup",
        "; for data that needs none, set backup.volumes.exclude or backup: off in castle.yaml",
      ),
    );
  });
}
