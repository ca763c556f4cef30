import { setTimeout as delay } from "node:timers/promises";
import type { CastleContext } from "../../cluster/context/context.ts";
import { examineCastle, openStatusSources } from "../../features/status/examination.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { findOldVerification } from "../../features/doctor/checks/backup-age.ts";
import { findLowBackupMemory } from "../../features/doctor/checks/backup-schedule.ts";
import { runningVersions } from "../../features/doctor/examination.ts";
import type { Finding } from "../../manifests/read/finding.ts";
import {
  type CheckResult,
  type Health,
  judgeHealth,
  MAINTENANCE_CHECK,
} from "../../features/doctor/health.ts";
import { updateVolumeRecord } from "../../cluster/change/volume-record.ts";
import { describeEndedSupport, findEndedSupport } from "../../spec/support.ts";
import type { ClaimState } from "../../cluster/volumes/claim-text.ts";
import type { Context } from "../context.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { assertNoJsonWithFollow, createCommand, formatWarnings, type PrintedResult } from "../output.ts";
import { warnIfOutdated } from "../../cluster/context/current-secrets.ts";

/** Milliseconds between two examinations of `--watch`. */
const WATCH_INTERVAL_MS = 3_000;

interface HealthFlags extends FileFlags, OutputFlags {
  readonly watch: boolean;
}

export const checkHealth = createCommand(async (context, { file, output, watch }: HealthFlags) => {
  if (watch) {
    assertNoJsonWithFollow(output);
    return watchHealth(context, file);
  }
  const start = performance.now();
  const castleContext = await loadCastle(context, file);
  const { castle, health, claims, warnings } = await runChecks(castleContext);
  const milliseconds = Math.round(performance.now() - start);
  if (!health.healthy) await warnIfOutdated(castleContext);
  return {
    kind: "CastleHealth",
    data: { castle, milliseconds, ...health, claims, warnings },
    text: [
      ...health.checks.map(formatCheck),
      `Cluster ${castle} ${describeHealth(health)} (${health.checks.length} checks, ${(milliseconds / 1000).toFixed(1)} s)`,
      ...formatWarnings(warnings),
    ].join("\n"),
    exit: health.healthy ? 0 : 3,
  };
});

/** Prints all checks once, then each check again when its text changes. */
async function watchHealth(context: Context, file: string): Promise<PrintedResult> {
  const { process, signal, now, addFileFlag } = context;
  const printed = new Map<string, string>();
  while (!signal.aborted) {
    const { health } = await runChecks(await loadCastle(context, file));
    for (const check of health.checks) {
      const text = formatCheck(check);
      if (printed.get(check.id) !== text)
        process.stdout.write(addFileFlag(`${formatTime(now())}  ${text}\n`));
      printed.set(check.id, text);
    }
    await delay(WATCH_INTERVAL_MS, undefined, { signal }).catch(() => undefined);
  }
  return { kind: "Passed" };
}

interface CheckedCastle {
  readonly castle: string;
  readonly health: Health;
  readonly claims: readonly ClaimState[] | undefined;
  readonly warnings: readonly ReturnType<typeof describeEndedSupport>[];
}

async function runChecks(castleContext: CastleContext): Promise<CheckedCastle> {
  const sources = openStatusSources(castleContext);
  const [examination] = await Promise.all([
    examineCastle(castleContext, { thorough: false, sources }),
    sources.then(({ infrastructure }) => updateVolumeRecord(castleContext, infrastructure)),
  ]);
  const { volumes } = examination;
  return {
    castle: castleContext.castle.name,
    health: judgeHealth(examination),
    claims: volumes !== undefined && "claims" in volumes ? volumes.claims : undefined,
    warnings: [
      ...findEndedSupport(runningVersions(examination), examination.at).map(describeEndedSupport),
      ...findOldVerification(examination),
      ...findLowBackupMemory(examination),
    ],
  };
}

function describeHealth({ healthy, checks }: Health): string {
  if (healthy) return "is healthy";
  const hosts = checks.find(({ id }) => id === MAINTENANCE_CHECK)?.findings.map(({ object }) => object);
  if (hosts !== undefined) return `has ${hosts.join(" and ")} in maintenance`;
  const names = new Set(checks.flatMap(({ findings }) => findings.map(({ application }) => application)));
  return names.has(undefined) || checks.some(({ verdict }) => verdict === "unknown")
    ? "is not healthy"
    : `has a healthy platform, but these applications have problems: ${[...names].join(", ")}`;
}

const MARKS = { healthy: "✓", findings: "✗", unknown: "?" } as const;

function formatCheck({ verdict, title, findings, unknown, skipped, note }: CheckResult): string {
  const head =
    skipped !== undefined
      ? `- ${title}: not checked, ${skipped}`
      : `${MARKS[verdict]} ${title}${unknown === undefined ? "" : `: unknown, ${unknown}`}`;
  return [head, ...(note === undefined ? [] : [`    ! ${note}`]), ...findings.map(formatFinding)].join("\n");
}

function formatFinding({ severity, object, message, fix, application }: Finding): string {
  const next = fix === undefined ? "" : `\n      → ${fix}`;
  const owner = application === undefined ? "" : ` (application ${application})`;
  return `    ${severity} ${object}${owner}: ${message}${next}`;
}

function formatTime(now: Date): string {
  return now.toISOString().slice(11, 19);
}
