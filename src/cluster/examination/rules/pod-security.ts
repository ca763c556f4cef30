import type { Event } from "../../../clients/kubernetes/model/core.ts";
import { findCondition } from "../../../clients/kubernetes/model/meta.ts";
import { countPods } from "../../../clients/kubernetes/model/rollout.ts";
import { Jobs, WORKLOAD_KINDS } from "../../../clients/kubernetes/model/workload.ts";
import { measureAge } from "../age.ts";
import { findChartNeeds } from "../chart-needs.ts";
import type { FindingBody, Rule, DoctorInput } from "../rule.ts";
import { listChartReleases } from "../../../manifests/read/objects/chart-releases.ts";
import { indexWarnings } from "../../../manifests/read/objects/events.ts";
import { selectMap, selectValues } from "../../../manifests/read/objects/fields.ts";
import { isSuspended } from "../../../manifests/read/objects/flux-objects.ts";
import { parseObject } from "../../../manifests/read/objects/live-objects.ts";
import { type Manifest, objectName } from "../../../manifests/read/objects/manifest.ts";
import { mayBePartial } from "../../../manifests/read/objects/partial-objects.ts";
import { podTemplates } from "../../../manifests/read/objects/pods.ts";
import { locate, readNamespace } from "../references/inventory.ts";
import { indexPolicies } from "../references/pod-admission.ts";
import { findViolations } from "../references/pod-standards.ts";
import { editCommand, openCommand } from "../../../manifests/read/remedy.ts";
import { isRendered } from "../unseen.ts";

const DENIED = /violates PodSecurity "([^"]+)": (.*)/s;
const WORKLOADS: ReadonlySet<string> = new Set(["Deployment", "DaemonSet", "StatefulSet", "Job"]);

/** Events last an hour. A controller retries a rejected pod within 1000 s. */
const RECENT_MS = 20 * 60_000;

export const POD_SECURITY_FIX =
  "fix the listed violations, or set the namespace's pod-security.kubernetes.io/enforce label to a level that allows them";

/** The workload exists, but its pods are never created, so `get pods` shows nothing. */
export const podSecurity: Rule = {
  id: "pod-security",
  title: "Pod Security rejects a workload's pods",
  requiredKinds: ["Deployment", "DaemonSet", "StatefulSet", "Event"],
  diagnose: (input) => {
    if (input.at === undefined) return [...diagnoseTemplates(input), ...diagnoseCharts(input)];
    const findWarnings = indexWarnings(input.manifests);
    return input.manifests
      .filter(({ kind }) => WORKLOADS.has(kind))
      .flatMap((workload): FindingBody | [] => {
        const [, level, violations] =
          DENIED.exec(findCreateError(input, workload, findWarnings(workload)) ?? "") ?? [];
        if (violations === undefined) return [];
        return {
          severity: "critical",
          object: objectName(workload),
          cause: `${workload.namespace} ${violations}`,
          message: `its pods are rejected by Pod Security "${level}" in namespace ${workload.namespace}`,
          evidence: violations.split(/(?<=\)), /),
          fix: POD_SECURITY_FIX,
          command: editCommand(input, workload),
        };
      });
  },
};

function diagnoseTemplates(input: DoctorInput): readonly FindingBody[] {
  const findPolicy = indexPolicies(input);
  return podTemplates(input.manifests).flatMap(({ manifest }): FindingBody | [] => {
    const policy = findPolicy(readNamespace(manifest), manifest.appliedBy);
    if (policy === undefined) return [];
    // The existing object may have the settings that restricted requires.
    const level = mayBePartial(manifest) ? "baseline" : policy.level;
    const { kind, body, namespace } = manifest;
    const path = kind === "CronJob" ? "spec.jobTemplate.spec.template" : "spec.template";
    const violations = findViolations(kind === "Pod" ? body : selectMap(body, path), { ...policy, level });
    if (violations.length === 0) return [];
    return {
      severity: policy.isCertain && !isIdle(manifest) ? "critical" : "warning",
      message: `its pods are rejected by Pod Security "${policy.level}" in namespace ${namespace}`,
      ...locate(manifest, `violates ${policy.level}`, [...violations, policy.evidence]),
      fix: POD_SECURITY_FIX,
    };
  });
}

export function isIdle(workload: Manifest): boolean {
  return isSuspended(workload) || selectValues(workload.body, "spec.replicas").includes(0);
}

function diagnoseCharts(input: DoctorInput): readonly FindingBody[] {
  const findPolicy = indexPolicies(input);
  return listChartReleases(input).flatMap(
    ({ chart, namespace, values, manifest, object, origin }): FindingBody | [] => {
      const needs = findChartNeeds(chart, values);
      const policy = needs && findPolicy(namespace, manifest?.appliedBy);
      if (needs === undefined || policy === undefined) return [];
      // The rendered objects show whether the pods are turned on.
      if (needs.switch !== undefined && isRendered(input, { origin, namespace })) return [];
      // Values in other files may turn the pods off.
      const isCertain =
        policy.isCertain && needs.switch === undefined && !(manifest && isSuspended(manifest));
      const alternative =
        needs.switch === undefined ? "" : `, or set the chart's value ${needs.switch} to false`;
      return {
        severity: isCertain ? "critical" : "warning",
        object,
        message: `the chart needs Pod Security "privileged", but namespace ${namespace} enforces "${policy.level}"`,
        evidence: [`${origin}: chart ${chart}: ${needs.reason}`, policy.evidence],
        fix: `label namespace ${namespace} with pod-security.kubernetes.io/enforce: privileged${alternative}`,
        command: openCommand(policy.origin ?? origin),
      };
    },
  );
}

/** A Deployment has the error in a condition. Other workloads have events, which outlast the error. */
function findCreateError(
  input: DoctorInput,
  manifest: Manifest,
  warnings: readonly Event[],
): string | undefined {
  const [workload] = WORKLOAD_KINDS.flatMap((kind) => parseObject(manifest, kind) ?? []);
  if (workload?.kind === "Deployment") return findCondition(workload, "ReplicaFailure", "True")?.message;
  const pods = workload && countPods(workload);
  const job = parseObject(manifest, Jobs)?.status;
  const lacksPods = pods
    ? pods.existing < pods.wanted
    : job?.active === 0 && job.conditions.every(({ status }) => status !== "True");
  const event = warnings.find(({ reason }) => reason === "FailedCreate");
  return lacksPods && measureAge(input, event?.lastTimestamp) <= RECENT_MS ? event?.message : undefined;
}
