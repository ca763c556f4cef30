import type { Finding } from "../../doctor/finding.ts";
import type { Rehearsal } from "../../lifecycle/rehearsal/rehearse.ts";
import { formatProduct } from "../../lifecycle/upgrade/path.ts";
import type { PlannedStep, UpgradePlan } from "../../lifecycle/upgrade/plan.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { formatWarnings, type ResultOf, type Warning } from "../output.ts";

export function formatVersions({ targets }: UpgradePlan): string {
  return `Talos ${targets.talos} and Kubernetes ${targets.kubernetes}`;
}

export interface Preparation {
  readonly spare?: CastleNode | undefined;
  readonly obstacles: readonly Finding[];
  /** Why the backup is not proved; undefined: it is. */
  readonly unproved: string | undefined;
}

export function formatPlan(
  castle: string,
  plan: UpgradePlan,
  { obstacles, unproved, spare }: Preparation,
): ResultOf<"CastleUpgrade"> {
  const { targets, steps, agentDevices } = plan;
  const minutes = steps.reduce((sum, step) => sum + step.minutes, 0);
  return {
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
      ...(steps.length === 0 ? {} : { backup: describeProof(unproved) }),
      warnings: [],
    },
    text:
      steps.length === 0
        ? `Castle ${castle} runs ${formatVersions(plan)}: nothing to upgrade`
        : [
            `castle upgrade would take castle ${castle} to ${formatVersions(plan)}, in about ${minutes} minutes:`,
            ...steps.flatMap(stepLines),
            ...agentDevices.add.map(
              (node) => `${node} first gets the guest agent's device if it has none, with one more restart.`,
            ),
            ...agentDevices.remove.map(
              (node) => `${node} loses the guest agent's device afterwards, with one more restart.`,
            ),
            ...(spare === undefined ? [] : [`${spare.name}, a spare worker, is there meanwhile.`]),
            unproved === undefined
              ? "The backup before it is proved in a throwaway castle on this machine."
              : `The backup before it is not proved: ${unproved}.`,
            ...(obstacles.length === 0 ? [] : ["It would not start, because of:"]),
            ...obstacles.flatMap(obstacleLines),
          ].join("\n"),
    exit: steps.length === 0 ? 0 : 3,
  };
}

function describeProof(unproved: string | undefined) {
  return unproved === undefined ? { proved: true } : { proved: false, reason: unproved };
}

function stepLines({ step, minutes, breakages }: PlannedStep): readonly string[] {
  const { id, product, from, to, nodes } = step;
  const change = from.every((version) => version === to)
    ? `${to} with the extensions of castle.yaml`
    : `${from.join(" and ")} → ${to}`;
  return [
    `  ${id}: ${formatProduct(product)} ${change}, about ${minutes} min: ${nodes.join(", ")}`,
    ...breakages.map((breakage) => `    ! ${breakage}`),
  ];
}

function obstacleLines({ object, message, fix }: Finding): readonly string[] {
  return [`  ✗ ${object}: ${message}`, ...(fix === undefined ? [] : [`    → ${fix}`])];
}

export function describeRehearsal(rehearsal: Rehearsal | undefined) {
  return rehearsal === undefined ? {} : { rehearsal };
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
  const { findings, untried, objects } = rehearsal;
  const isClean = findings.length === 0;
  return {
    kind: "CastleUpgrade",
    data: { ...formatPlan(castle, plan, preparation).data, ...describeRehearsal(rehearsal), warnings },
    text: [
      isClean
        ? `The twin of castle ${castle} came through to ${formatVersions(plan)}: ${objects} objects are as before, and every workload is ready again.`
        : `The upgrade of castle ${castle} to ${formatVersions(plan)} would not go well. On its twin:`,
      ...findings.flatMap(obstacleLines),
      ...(untried.length === 0 ? [] : ["Not tried, because it did not run on the twin either before:"]),
      ...untried.map((line) => `  ${line}`),
      `Castle ${castle} itself is as it was.`,
      isClean ? "Next: castle upgrade" : "Next: mend what is named, then castle upgrade --rehearse again",
      ...formatWarnings(warnings),
    ].join("\n"),
    exit: isClean ? 0 : 3,
  };
}
