import { isVerified, summarizeDrill, type Verification } from "../../features/backup/verify/verify-backup.ts";
import {
  type BackupClaim,
  describeLack,
  listClaims,
  STATE_NAMES,
} from "../../cluster/backup/files/claims.ts";
import { addRemark, describeConsistency } from "../../cluster/backup/files/consistency.ts";
import type { BackupVolumes } from "../../formats/backup/contents.ts";
import { describeSize, type StoredCopy } from "../../cluster/backup/files/copies.ts";
import { REASON_TEXTS } from "../../cluster/backup/files/apply-retention.ts";
import type { KeptCopy } from "../../cluster/backup/files/retention.ts";
import { describeDrill, type StoredBackup } from "../../cluster/backup/files/stored-backups.ts";
import { describeMissing, summarizeVolumes } from "../../cluster/backup/volumes/write-backup.ts";
import { describeDatabases } from "../../cluster/backup/verify/verify-databases.ts";
import { quoteFileName } from "../../support/quote.ts";
import { formatTable } from "../table.ts";
import type { DocumentData } from "../documents.ts";

type VerificationData = NonNullable<DocumentData<"CastleBackup">["proof"]>;

export function toVerificationData(verification: Verification): VerificationData {
  const { applications, volumes, claims } = verification;
  const proved = isVerified(verification);
  const level = proved && applications !== undefined ? ("apps" as const) : verification.level;
  const excluded = claims.filter(({ state }) => state !== "backed-up").map(({ claim }) => claim);
  const common = { proved, level, volumes, excluded, applications };
  if (verification.level === "data") {
    const difference = { same: 0, missing: [], changed: [], added: [] };
    return { ...common, reason: verification.reason, ...difference, kinds: 0, refused: [], unseen: [] };
  }
  const { versions } = verification;
  const { same, missing, changed, added } = verification.difference;
  const { kinds, refused, unseen } = verification.served;
  return { ...common, same, missing, changed, added, kinds, refused, unseen, versions };
}

/** The limit for text output; -o json lists all differences. */
const MAX_SHOWN_DIFFERENCES = 20;

const OUTCOMES = { empty: "started without data", failed: "did not start", untested: "was not tested" };

export function formatDrill({ applications }: Verification): readonly string[] {
  if (applications === undefined) return [];
  const drill = summarizeDrill(applications);
  const lines = applications.flatMap(({ name, outcome, fails, reason }) =>
    outcome === "started" ? [] : `  ${fails ? "✗" : "!"} ${name} ${OUTCOMES[outcome]}: ${reason}`,
  );
  return [`${describeDrill(drill)}${drill.passed ? "" : "; the drill failed"}`, ...lines];
}

export function formatVerification({
  applications: _drilled,
  ...verification
}: Verification): readonly string[] {
  const lines = [
    ...(isVerified(verification) ? formatSuccess(verification) : formatFailure(verification)),
    ...formatDatabases(verification),
  ];
  if (verification.level === "data")
    return [...lines, `No cluster was started from the backup. ${verification.reason}`];
  const { versions } = verification;
  if (versions === undefined) return lines;
  return [
    ...lines,
    `The temporary cluster ran Talos ${versions.talos} and Kubernetes ${versions.kubernetes}, the nearest versions that a lab has`,
  ];
}

function formatDatabases({ volumes }: Verification): readonly string[] {
  const summary = volumes?.databases && describeDatabases(volumes.databases);
  if (summary === undefined) return [];
  const lines = (volumes?.databases?.unchecked ?? []).map(
    ({ claim, file, partly, reason }) =>
      `  ! ${claim}: ${quoteFileName(file)} was ${partly ? "only partly" : "not"} checked: ${reason}`,
  );
  return [summary, ...shorten(lines)];
}

function shorten(lines: readonly string[]): readonly string[] {
  const hidden = lines.length - MAX_SHOWN_DIFFERENCES;
  return hidden > 0 ? [...lines.slice(0, MAX_SHOWN_DIFFERENCES), `  and ${hidden} more: -o json`] : lines;
}

function formatSuccess(verification: Verification): readonly string[] {
  const { objects, volumes, claims } = verification;
  const same = volumes?.same ?? [];
  const describeDoubt = (name: string) => {
    const remark = claims.find(({ claim }) => claim === name)?.remark;
    return remark === undefined ? "" : `, but the backup is ${remark}`;
  };
  if (verification.level === "data") {
    return [
      `Verified (data only): the archive and its snapshot of ${objects} objects are intact${describeLack(claims)}`,
      ...same.map(
        (claim) =>
          `Verified (data only): the files of volume ${claim} match their hashes${describeDoubt(claim)}`,
      ),
    ];
  }
  return [
    `Verified: ${objects} of ${objects} objects were restored byte for byte into a temporary cluster, and its API serves all ${verification.served.kinds} kinds${describeLack(claims)}`,
    ...same.map(
      (claim) => `Verified: the files of volume ${claim} were restored byte for byte${describeDoubt(claim)}`,
    ),
  ];
}

function formatFailure(verification: Verification): readonly string[] {
  const { volumes, missing, changed, added, refused, unseen } = toVerificationData(verification);
  const lines = [
    ...(volumes?.failed ?? []).map(({ claim, reason }) => `  ✗ volume ${claim}: ${reason}`),
    ...missing.map((key) => `  - ${key} was not restored`),
    ...changed.map((key) => `  ~ ${key} was restored with different content`),
    ...added.map((key) => `  + ${key} is not in the backup`),
    ...refused.map((kind) => `  ✗ the API does not list ${kind}`),
    ...unseen.map((key) => `  ✗ the API does not show ${key}`),
  ];
  const hints = new Set(volumes?.failed.flatMap(({ hint }) => (hint === undefined ? [] : `  → ${hint}`)));
  return ["Verification failed:", ...shorten(lines), ...hints];
}

const MARKS = { "backed-up": "+", excluded: "-", unprotected: "!" };

interface ClaimLineOptions {
  readonly missing?: BackupVolumes["missing"];
  readonly dryRun?: boolean;
  readonly showsPauses?: boolean;
}

/** One line for each claim. */
export function formatClaims(
  claims: readonly BackupClaim[],
  { missing = [], dryRun = false, showsPauses = false }: ClaimLineOptions = {},
): readonly string[] {
  return [
    ...claims.map(({ claim, state, detail, consistency, remark }) => {
      const name = dryRun && state === "backed-up" ? "would be backed up" : STATE_NAMES[state];
      const mark = consistency?.pointInTime === false ? "!" : MARKS[state];
      const pausedMs = showsPauses ? consistency?.pausedMs : undefined;
      const details = [detail ?? [], pausedMs === undefined ? [] : `paused for ${pausedMs} ms`]
        .flat()
        .join(", ");
      return addRemark(`  ${mark} ${claim}: ${name}${details === "" ? "" : ` (${details})`}`, remark);
    }),
    ...missing.map((gap) => `  ✗ missing ${describeMissing(gap)}`),
    ...(claims.some(({ state }) => state === "unprotected")
      ? ["  → add each claim that is not protected to backup.volumes.include or exclude in castle.yaml"]
      : []),
  ];
}

export function formatProofCell({ name, proof, failure }: StoredBackup): string {
  if (failure !== undefined) return `failed at ${failure.failedAt}`;
  if (proof?.drill?.backup === name)
    return `${proof.at} (${proof.drill.passed ? "applications" : "drill failed"})`;
  return proof === undefined ? "not verified" : `${proof.at}${proof.level === "data" ? " (data only)" : ""}`;
}

/** @param gone those of its volumes whose snapshots are missing */
export function formatVolumesCell({ volumes, origin }: StoredBackup, gone = 0): string {
  if (volumes === undefined) return origin?.hasVolumes === false ? "none" : "unknown";
  if (volumes.save !== undefined)
    return `${summarizeVolumes({ ...volumes, missing: [] })}, saved by ${volumes.save.command}`;
  const claims = listClaims(volumes);
  const omitted = (["unprotected", "excluded"] as const).flatMap((state) => {
    const { length } = claims.filter((one) => one.state === state);
    return length === 0 ? [] : `${length} ${STATE_NAMES[state]}`;
  });
  const doubtful = claims.filter(({ remark }) => remark !== undefined);
  const unknown = doubtful.filter(({ consistency }) => consistency === undefined).length;
  return [
    summarizeVolumes(volumes),
    ...(doubtful.length === unknown ? [] : [`${doubtful.length - unknown} not point-in-time`]),
    ...(unknown === 0 ? [] : [`${unknown} not known to be point-in-time`]),
    ...omitted,
    ...(gone === 0 ? [] : [`${gone} missing from the repository`]),
  ].join(", ");
}

export function toKeptData(
  copy: StoredCopy & Partial<KeptCopy>,
): DocumentData<"BackupsPruned">["kept"][number] {
  const { claim, backup, taken, snapshot, files, bytes, reason, isMissing = false } = copy;
  return {
    claim,
    backup,
    taken,
    snapshot,
    files,
    bytes,
    missing: isMissing,
    reason,
    remark: describeConsistency(copy),
  };
}

export function formatKept(kept: readonly KeptCopy[]): readonly string[] {
  if (kept.length === 0) return [];
  const rows = kept.map((copy) => [
    copy.claim,
    copy.backup,
    copy.isMissing ? "missing" : addRemark(describeSize(copy), describeConsistency(copy)),
    REASON_TEXTS[copy.reason],
  ]);
  return [
    "Snapshots that are kept when their backups expire:",
    formatTable([["CLAIM", "BACKUP", "CONTENTS", "WHY"], ...rows]),
    "To restore one: castle volumes restore CLAIM --from BACKUP",
    "When you no longer need a claim's: castle backup prune --release CLAIM",
  ];
}
