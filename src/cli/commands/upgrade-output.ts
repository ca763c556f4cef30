import type { Finding } from "../../manifests/read/finding.ts";
import { describeCoverage } from "../../features/rehearsal/rehearse.ts";
import { formatProduct } from "../../features/upgrade/path.ts";
import type { PlannedStep, UpgradePlan } from "../../features/upgrade/plan.ts";
import type { Castle, CastleNode } from "../../spec/castle.ts";
import { createResult } from "../create-result.ts";
import { formatWarnings, type ResultOf } from "../output.ts";
import type { Warning } from "../../support/journal/warnings.ts";
import type { UpgradeOutcome } from "../../features/upgrade/run-upgrade.ts";
import { describeLack } from "../../cluster/backup/files/claims.ts";
import { formatClaims } from "./backup-output.ts";
import type { BackupSummary, Rehearsal } from "../../features/upgrade/documents.ts";

export function formatVersions({ targets }: UpgradePlan): string {
  return `Talos ${targets.talos} and Kubernetes ${targets.kubernetes}`;
}

interface Preparation {
  readonly warnings?: readonly Warning[];
  readonly spare?: CastleNode | undefined;
  readonly obstacles: readonly Finding[];
  readonly backup?: BackupSummary | undefined;
}

export function formatPlan(
  castle: string,
  plan: UpgradePlan,
  { obstacles, backup, spare, warnings = [] }: Preparation,
): ResultOf<"CastleUpgrade"> {
  const { targets, steps, agentDevices } = plan;
  const minutes = steps.reduce((sum, step) => sum + step.minutes, 0);
  return createResult({
    kind: "CastleUpgrade",
    data: {
      castle,
      done: false,
      targets,
      steps: steps.map(({ step: { id, product, from, to, nodes }, ...estimate }) => ({
        id,
        product,
        from,
        to,
        nodes,
        ...estimate,
      })),
      agentDevices,
      obstacles,
      ...(spare === undefined ? {} : { spare: spare.name }),
      backup,
      warnings,
    },
    text:
      steps.length === 0
        ? `Cluster ${castle} runs ${formatVersions(plan)}: nothing to upgrade`
        : [
            `castle upgrade would upgrade cluster ${castle} to ${formatVersions(plan)}, in about ${minutes} minutes:`,
            ...steps.flatMap(stepLines),
            ...agentDevices.add.map(
              (node) =>
                `${node} first gets the guest agent device if it is missing, which takes an extra restart.`,
            ),
            ...agentDevices.remove.map(
              (node) =>
                `The guest agent device is removed from ${node} afterward, which takes an extra restart.`,
            ),
            ...(spare === undefined ? [] : [`A spare worker, ${spare.name}, is added during the upgrade.`]),
            ...formatBackup(backup, true),
            ...formatWarnings(warnings),
            ...(obstacles.length === 0 ? [] : ["The upgrade is blocked by:"]),
            ...obstacles.flatMap(findingLines),
          ].join("\n"),
    exit: steps.length === 0 ? 0 : 3,
  });
}

/** A dry run, or a rehearsal that does not begin. @param castle with the requested versions */
export function formatPreview(
  { name, talos, kubernetes }: Castle,
  { plan: found, review, backup }: UpgradeOutcome,
  { dryRun, warnings }: { readonly dryRun: boolean; readonly warnings: readonly Warning[] },
): ResultOf<"CastleUpgrade"> {
  const { preflight, effects, notes = [] } = review;
  const targets = { talos: talos.version, kubernetes: kubernetes.version };
  const plan = found ?? { running: targets, targets, steps: [], agentDevices: { add: [], remove: [] } };
  const preparation = { obstacles: [], ...preflight, backup, warnings };
  const shown = formatPlan(name, plan, preparation);
  if (preflight === undefined) {
    const lines = [
      ...(plan.steps.length === 0 ? [] : [shown.text]),
      `castle upgrade would first finish an earlier run on cluster ${name}.`,
      ...(dryRun ? [] : [...notes, "No twin was created."]),
    ];
    return { ...shown, text: lines.join("\n"), exit: 3 };
  }
  if (plan.steps.length === 0) return effects.length === 0 ? { ...shown, omitsPlan: true } : shown;
  // The plan that ends a dry run lists the obstacles.
  if (dryRun) return { ...shown, text: formatPlan(name, plan, { ...preparation, obstacles: [] }).text };
  return { ...shown, text: `${shown.text}\nNo twin was created. Fix these problems first.` };
}

export function formatBackup(backup: BackupSummary | undefined, dryRun: boolean): readonly string[] {
  if (backup === undefined) return [];
  const { proved, level, reason, claims = [] } = backup;
  const [is, isNot] = dryRun ? ["will be", "will not be"] : ["was", "was not"];
  const how = level === "data" ? "(data only)" : "in a temporary cluster on this machine";
  return [
    proved
      ? `The pre-upgrade backup ${is} verified ${how}${describeLack(claims)}.${reason === undefined ? "" : ` ${reason}.`}`
      : `The pre-upgrade backup ${isNot} verified: ${reason}.`,
    ...formatClaims(claims, { dryRun }),
  ];
}

function stepLines({ step, minutes, breakages }: PlannedStep): readonly string[] {
  const { id, product, from, to, nodes } = step;
  const change = from.every((version) => version === to)
    ? `${to} with the extensions in castle.yaml`
    : `${from.join(" and ")} → ${to}`;
  return [
    `  ${id}: ${formatProduct(product)} ${change}, about ${minutes} min: ${nodes.join(", ")}`,
    ...breakages.map((breakage) => `    ! ${breakage}`),
  ];
}

function findingLines({ object, message, fix }: Finding): readonly string[] {
  return [`  ✗ ${object}: ${message}`, ...(fix === undefined ? [] : [`    → ${fix}`])];
}

interface Rehearsed extends Preparation {
  readonly plan: UpgradePlan;
  readonly rehearsal: Rehearsal;
  readonly warnings: readonly Warning[];
}

export function formatRehearsal(
  castle: string,
  { plan, rehearsal, warnings, ...preparation }: Rehearsed,
): ResultOf<"CastleUpgrade"> {
  const { findings, untried, objects, volumes } = rehearsal;
  const isClean = findings.length === 0;
  return createResult({
    kind: "CastleUpgrade",
    data: { ...formatPlan(castle, plan, preparation).data, rehearsal, warnings },
    text: [
      `${describeCoverage(rehearsal)}.`,
      isClean
        ? `The twin of cluster ${castle} was upgraded to ${formatVersions(plan)}: ${objects} objects are unchanged, and every tested workload is ready again.`
        : `The upgrade of cluster ${castle} to ${formatVersions(plan)} caused problems on its twin:`,
      ...findings.flatMap(findingLines),
      ...(volumes.length === 0
        ? []
        : [
            `The twin had the data of ${volumes.filter(({ restored }) => restored).length} of ${volumes.length} claims.`,
          ]),
      ...volumes.flatMap(({ claim, reason }) => (reason === undefined ? [] : `  ${claim}: ${reason}`)),
      ...(untried.length === 0
        ? []
        : ["Not tested, because these had no data or were not running on the twin before the upgrade:"]),
      ...untried.map((line) => `  ${line}`),
      `Cluster ${castle} itself was not changed.`,
      isClean ? "Next: castle upgrade" : "Next: fix these problems, then run castle upgrade --rehearse again",
      ...formatWarnings(warnings),
    ].join("\n"),
    exit: isClean ? 0 : 3,
  });
}
