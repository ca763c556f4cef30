import { setTimeout as delay } from "node:timers/promises";
import { loadCastle } from "../../cluster/config/spec-file.ts";
import { type Health, MAINTENANCE_CHECK } from "../../cluster/examination/health.ts";
import { checkHealth, runChecks } from "../../features/health/check-health.ts";
import type { Finding } from "../../manifests/read/finding.ts";
import type { Context } from "../context.ts";
import { createResult } from "../create-result.ts";
import { assertNoJsonWithFollow, createCommand, formatWarnings, type PrintedResult } from "../output.ts";
import type { HealthFlags } from "./health.ts";
import type { CheckResult } from "../../cluster/examination/documents.ts";

/** Milliseconds between two examinations of `--watch`. */
const WATCH_INTERVAL_MS = 3_000;

export const showHealth = createCommand(async (context, { file, output, watch }: HealthFlags) => {
  if (watch) {
    assertNoJsonWithFollow(output, "--watch");
    return watchHealth(context, file);
  }
  const start = performance.now();
  const { castle, health, claims, warnings } = await checkHealth(await loadCastle(context, file));
  const milliseconds = Math.round(performance.now() - start);
  return createResult({
    kind: "CastleHealth",
    data: { castle, milliseconds, ...health, claims, warnings },
    text: [
      ...health.checks.map(formatCheck),
      `Cluster ${castle} ${describeHealth(health)} (${health.checks.length} checks, ${(milliseconds / 1000).toFixed(1)} s)`,
      ...formatWarnings(warnings),
    ].join("\n"),
    exit: health.healthy ? 0 : 3,
  });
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
