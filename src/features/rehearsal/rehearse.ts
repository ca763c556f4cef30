import type { Finding } from "../../manifests/read/finding.ts";
import { isFailure } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import { withApiRetry } from "../../cluster/infrastructure/cluster-access.ts";
import type { CastleRun } from "../../cluster/infrastructure/castle-run.ts";
import type { Versions } from "../../spec/versions.ts";
import { upgradeCastle } from "../upgrade/upgrade.ts";
import { runWithVersions } from "../upgrade/versions-edit.ts";
import { type ClusterContent, findChangedObjects, readContent } from "./cluster-objects.ts";
import { findRefused, findUnservedVersions, listDeadWebhooks } from "./refused-objects.ts";
import type { Twin } from "./twin.ts";
import { dropUnmetBudgets } from "./unmet-budgets.ts";
import { findBrokenWorkloads, restartPods, settleWorkloads, type Workload } from "./workloads.ts";
import type { UpgradeTools } from "../upgrade/options.ts";
import type { Rehearsal } from "../upgrade/documents.ts";

export interface RehearsalOptions {
  /** Names of the real cluster's workloads. */
  readonly workloads: readonly string[];
  readonly targets: Versions;
  /** The last step to take; undefined: all. */
  readonly until: string | undefined;
  readonly tools: UpgradeTools;
}

type RehearsalResult = Omit<Rehearsal, "incomplete" | "detail">;

export function describeCoverage({ workloads: { tested, total } }: RehearsalResult): string {
  return `${tested} of ${total} workloads tested`;
}

interface ClusterState {
  readonly content: ClusterContent;
  readonly refused: ReadonlyMap<string, string>;
  readonly workloads: ReadonlyMap<string, Workload>;
}

/** Starts the twin, runs the whole upgrade on it, and compares its state before and after. */
export async function rehearseUpgrade(twin: Twin, options: RehearsalOptions): Promise<RehearsalResult> {
  const { targets, until, tools } = options;
  const { run } = twin;
  const { report, signal, timeout } = run;
  const api = await twin.start();
  const waiting = { signal, timeout };
  // The twin shares this machine's processors with whatever else runs here.
  const look = <T extends { detail: string }>(step: { id: string; title: string }, work: () => Promise<T>) =>
    runStep(report, step, () => withApiRetry(run, work));
  const budgets: string[] = [];
  const before = await look({ id: "before", title: "Twin inspected before the upgrade" }, async () => {
    const workloads = await settleWorkloads(api, waiting);
    budgets.push(...(await dropUnmetBudgets(api, workloads, signal)));
    const content = await readContent(api, signal);
    const refused = await findRefused(api, content, signal);
    return {
      workloads,
      untestable: await twin.listUntestable(),
      content,
      refused,
      detail: `${content.objects.size} objects, ${workloads.size} workloads`,
    };
  });
  const { failures, stops } = await upgradeTwin(run, { targets, until, tools });
  const found = await look({ id: "after", title: "Twin inspected after the upgrade" }, async () => {
    const content = await readContent(api, signal);
    const [refused, unserved] = [
      await findRefused(api, content, signal, before.refused),
      await findUnservedVersions(api, before.content, signal),
    ];
    await restartPods(api, signal);
    const expected = before.workloads.keys();
    const workloads = await settleWorkloads(api, { ...waiting, expected });
    const after = { content, refused, workloads };
    // A workload that is still broken has a finding of its own.
    const isExplained = findBrokenWorkloads(before.workloads, workloads).length > 0;
    const findings = [...(isExplained ? [] : stops), ...unserved, ...compareStates(before, after)];
    return {
      findings,
      incomplete: findings.length > 0,
      detail: findings.length === 0 ? "no findings" : `${findings.length} findings`,
    };
  });
  const { untested, ...workloads } = assessCoverage(options.workloads, before.workloads, before.untestable);
  return {
    workloads,
    volumes: twin.volumes.map(({ claim, bytes, reason }) => ({
      claim,
      bytes,
      restored: reason === undefined,
      ...(reason !== undefined && { reason }),
    })),
    findings: [...twin.lostImages, ...failures, ...found.findings],
    untried: [
      ...untested,
      ...budgets,
      ...listDeadWebhooks(before.refused).map((name) => `Objects handled by ${name}: it does not respond`),
    ],
    objects: before.content.objects.size,
  };
}

function upgradeTwin(
  run: CastleRun,
  { targets, until, tools }: Omit<RehearsalOptions, "workloads">,
): Promise<TwinUpgrade> {
  // Pretend that castle.yaml already specifies the targets, so that it is not edited.
  const edited = runWithVersions(run, targets);
  const source = { path: "", text: "", file: "" };
  return resumePastWorkloads(run, () => upgradeCastle(edited, { wanted: targets, until, source, tools }));
}

interface TwinUpgrade {
  /** Why it did not finish. */
  readonly failures: readonly Finding[];
  /** Where it stopped for workloads that did not recover. */
  readonly stops: readonly Finding[];
}

/** A real upgrade stops for a workload that does not recover. The twin goes on, to show the problems of later steps too. */
export async function resumePastWorkloads(
  { signal }: Pick<CastleRun, "signal">,
  upgrade: () => Promise<unknown>,
): Promise<TwinUpgrade> {
  const stops: Finding[] = [];
  for (;;) {
    try {
      await upgrade();
      return { failures: [], stops };
    } catch (error) {
      if (signal.aborted) throw error;
      const isUnrecovered =
        isFailure(error) && error.code === "lifecycle/upgrade-failed" && "nodes" in error.details;
      if (!isUnrecovered || stops.some(({ message }) => message === error.message))
        return { failures: toFindings(error), stops };
      stops.push(...toFindings(error));
    }
  }
}

/**
 * Converts a failure of the twin's upgrade into findings about the cluster.
 * @throws the error if it is unrelated to the cluster, such as a part that this machine could not build
 */
export function toFindings(error: unknown): readonly Finding[] {
  if (!isFailure(error) || error.code.startsWith("parts/")) throw error;
  const findings: unknown = error.details["findings"];
  if (isFindings(findings)) return findings;
  return [{ severity: "critical", object: "castle upgrade", message: error.message }];
}

function isFindings(value: unknown): value is readonly Finding[] {
  return Array.isArray(value) && value.length > 0;
}

function compareStates(before: ClusterState, after: ClusterState): readonly Finding[] {
  const refused = [...after.refused].flatMap(([object, message]): readonly Finding[] =>
    before.refused.has(object) ? [] : [{ severity: "critical", object, message }],
  );
  return [
    ...findChangedObjects(before.content, after.content),
    ...refused,
    ...findBrokenWorkloads(before.workloads, after.workloads),
  ];
}

export interface Coverage {
  readonly tested: number;
  readonly total: number;
  readonly untested: readonly string[];
}

/** @param live names of the real cluster's workloads, some of which may get no pod on the twin */
export function assessCoverage(
  live: readonly string[],
  twin: ReadonlyMap<string, Workload>,
  untestable?: ReadonlyMap<string, string>,
): Coverage {
  const names = [...new Set([...twin.keys(), ...live])];
  const untested = names.flatMap((name) => {
    if (untestable?.has(name) === true) return [`${name}: ${untestable.get(name)}`];
    const workload = twin.get(name);
    if (workload === undefined) return [`${name}: it has no pods`];
    const { notReadyReason, lacksImage = false } = workload;
    if (notReadyReason === undefined) return [];
    return [
      `${name}: ${lacksImage ? `this machine cannot pull its image (${notReadyReason})` : notReadyReason}`,
    ];
  });
  return { tested: names.length - untested.length, total: names.length, untested };
}
