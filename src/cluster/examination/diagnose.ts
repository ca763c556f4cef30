import { traceToValues } from "./chart-findings.ts";
import { applyRule, type DoctorInput, type Outcome, type Rule } from "./rule.ts";
import { addressConflict } from "./rules/address-conflict.ts";
import { certificateExpiry } from "./rules/certificate-expiry.ts";
import { certificateName } from "./rules/certificate-name.ts";
import { certificateStuck } from "./rules/certificate-stuck.ts";
import { clusterDns } from "./rules/cluster-dns.ts";
import { crashLoop } from "./rules/crash-loop.ts";
import { databaseVolume } from "./rules/database-volume.ts";
import { entryPointPort } from "./rules/entry-point-port.ts";
import { etcdAlarm } from "./rules/etcd-alarm.ts";
import { etcdSlowDisk } from "./rules/etcd-slow-disk.ts";
import { etcdStuck } from "./rules/etcd-stuck.ts";
import { flux } from "./rules/flux.ts";
import { fluxReference } from "./rules/flux-reference.ts";
import { fluxVariable } from "./rules/flux-variable.ts";
import { helmRelease } from "./rules/helm-release.ts";
import { imagePull } from "./rules/image-pull.ts";
import { ingressPort } from "./rules/ingress-port.ts";
import { kubeletEnded } from "./rules/kubelet-ended.ts";
import { loadBalancerAddress } from "./rules/load-balancer-address.ts";
import { loadBalancerUnreachable } from "./rules/load-balancer-unreachable.ts";
import { missingConfig } from "./rules/missing-config.ts";
import { missingExtension } from "./rules/missing-extension.ts";
import { missingIssuer } from "./rules/missing-issuer.ts";
import { missingNamespace } from "./rules/missing-namespace.ts";
import { outOfMemory } from "./rules/out-of-memory.ts";
import { podNetwork } from "./rules/pod-network.ts";
import { podPending } from "./rules/pod-pending.ts";
import { podSecurity } from "./rules/pod-security.ts";
import { poolClash } from "./rules/pool-clash.ts";
import { poolReference } from "./rules/pool-reference.ts";
import { privilegedPort } from "./rules/privileged-port.ts";
import { refusedObject } from "./rules/refused-object.ts";
import { rollingVolume } from "./rules/rolling-volume.ts";
import { rootImage } from "./rules/root-image.ts";
import { routeParent } from "./rules/route-parent.ts";
import { secretsOutOfStep } from "./rules/secrets-out-of-step.ts";
import { servicePods } from "./rules/service-pods.ts";
import { serviceRules } from "./rules/service-rules.ts";
import { serviceTargetPort } from "./rules/service-target-port.ts";
import { siteName } from "./rules/site-name.ts";
import { staleNeighbour } from "./rules/stale-neighbour.ts";
import { staticTag } from "./rules/static-tag.ts";
import { timeSkew } from "./rules/time-skew.ts";
import { traefikMiddleware } from "./rules/traefik-middleware.ts";
import { unboundClaim } from "./rules/unbound-claim.ts";
import { versionSkew } from "./rules/version-skew.ts";
import { explainMissingArp, isOffNetwork } from "./address-holders.ts";
import type { RuleFinding } from "../../manifests/read/finding.ts";
import { reduceToCauses } from "./root-causes.ts";
import type { Undiagnosed } from "./documents.ts";

/** Problems that stop an application from running. These rules need only the objects in its namespace. */
export const applicationRules: readonly Rule[] = [
  flux,
  helmRelease,
  refusedObject,
  podSecurity,
  unboundClaim,
  podPending,
  imagePull,
  missingConfig,
  rootImage,
  outOfMemory,
  crashLoop,
];

/** The rules that find causes. Lower layers first, so that a cause is listed before its effects. */
export const rules: readonly Rule[] = [
  timeSkew,
  addressConflict,
  staleNeighbour,
  etcdStuck,
  etcdAlarm,
  etcdSlowDisk,
  kubeletEnded,
  versionSkew,
  secretsOutOfStep,
  podNetwork,
  clusterDns,
  fluxReference,
  fluxVariable,
  missingNamespace,
  missingExtension,
  ...applicationRules,
  databaseVolume,
  rollingVolume,
  poolClash,
  poolReference,
  loadBalancerAddress,
  loadBalancerUnreachable,
  servicePods,
  serviceTargetPort,
  serviceRules,
  entryPointPort,
  privilegedPort,
  ingressPort,
  routeParent,
  traefikMiddleware,
  siteName,
  missingIssuer,
  certificateStuck,
  certificateName,
  certificateExpiry,
  staticTag,
];

/** Their fixes change a pod template. */
const POD_RULES = new Set([
  podSecurity,
  podPending,
  imagePull,
  missingConfig,
  rootImage,
  outOfMemory,
  crashLoop,
  staticTag,
]);
const JOB_NOTE =
  "if you change its pod, give the Job a new name, because it cannot be updated; it then runs again";

export interface Diagnosis {
  /** Ordered by rule and then by location. */
  readonly diagnoses: readonly RuleFinding[];
  /** The rules that lack data. Missing data never counts as healthy. */
  readonly unknown: readonly Undiagnosed[];
}

export function diagnoseAll(input: DoctorInput): Diagnosis {
  const outcomes = applyRules(rules, input);
  const arpError = input.examination && explainMissingArp(input.examination);
  const unknown = [...outcomes].flatMap(([{ id, byArp }, outcome]) => {
    const reason = "unknown" in outcome ? outcome.unknown : byArp && arpError;
    return reason === undefined ? [] : [{ disease: id, reason }];
  });
  return { diagnoses: traceToValues(input, listCauses(outcomes, input)), unknown };
}

export function diagnoseAmong(selection: readonly Rule[], input: DoctorInput): readonly RuleFinding[] {
  return listCauses(applyRules(selection, input), input);
}

function applyRules(selection: readonly Rule[], input: DoctorInput): ReadonlyMap<Rule, Outcome> {
  return new Map(selection.map((rule) => [rule, applyRule(rule, input) ?? []]));
}

function listCauses(outcomes: ReadonlyMap<Rule, Outcome>, input: DoctorInput): readonly RuleFinding[] {
  const candidates = [...outcomes].flatMap(([rule, outcome]) =>
    ("unknown" in outcome || "skipped" in outcome ? [] : outcome).map((finding) => ({
      disease: rule.id,
      ...finding,
      evidence: finding.evidence ?? [],
      ...(finding.object.startsWith("Job ") &&
        POD_RULES.has(rule) && { fix: `${finding.fix ?? "correct it"}; ${JOB_NOTE}` }),
      ...(input.isLeftOver === true ? { severity: "warning" as const } : {}),
    })),
  );
  return reduceToCauses(input, candidates);
}

/** Describes what cannot be checked from this machine, regardless of the cluster's state. */
export function listBlindSpots({ examination }: DoctorInput): readonly string[] {
  if (examination === undefined || !isOffNetwork(examination)) return [];
  const ids = rules.flatMap(({ id, byArp }) => (byArp === true ? [id] : []));
  return [
    `this machine is not on the cluster's network and cannot use ARP, so these checks are limited or skipped: ${ids.join(", ")}`,
  ];
}
