import { traceToValues } from "./chart-findings.ts";
import type { DoctorInput, Disease } from "./disease.ts";
import { addressConflict } from "./diseases/address-conflict.ts";
import { certificateExpiry } from "./diseases/certificate-expiry.ts";
import { certificateName } from "./diseases/certificate-name.ts";
import { certificateStuck } from "./diseases/certificate-stuck.ts";
import { clusterDns } from "./diseases/cluster-dns.ts";
import { crashLoop } from "./diseases/crash-loop.ts";
import { databaseVolume } from "./diseases/database-volume.ts";
import { entryPointPort } from "./diseases/entry-point-port.ts";
import { etcdAlarm } from "./diseases/etcd-alarm.ts";
import { etcdSlowDisk } from "./diseases/etcd-slow-disk.ts";
import { etcdStuck } from "./diseases/etcd-stuck.ts";
import { flux } from "./diseases/flux.ts";
import { fluxReference } from "./diseases/flux-reference.ts";
import { fluxVariable } from "./diseases/flux-variable.ts";
import { helmRelease } from "./diseases/helm-release.ts";
import { imagePull } from "./diseases/image-pull.ts";
import { ingressPort } from "./diseases/ingress-port.ts";
import { kubeletEnded } from "./diseases/kubelet-ended.ts";
import { loadBalancerAddress } from "./diseases/load-balancer-address.ts";
import { loadBalancerSilent } from "./diseases/load-balancer-silent.ts";
import { missingConfig } from "./diseases/missing-config.ts";
import { missingExtension } from "./diseases/missing-extension.ts";
import { missingIssuer } from "./diseases/missing-issuer.ts";
import { missingNamespace } from "./diseases/missing-namespace.ts";
import { outOfMemory } from "./diseases/out-of-memory.ts";
import { podNetwork } from "./diseases/pod-network.ts";
import { podPending } from "./diseases/pod-pending.ts";
import { podSecurity } from "./diseases/pod-security.ts";
import { poolClash } from "./diseases/pool-clash.ts";
import { poolReference } from "./diseases/pool-reference.ts";
import { privilegedPort } from "./diseases/privileged-port.ts";
import { refusedObject } from "./diseases/refused-object.ts";
import { rollingVolume } from "./diseases/rolling-volume.ts";
import { rootImage } from "./diseases/root-image.ts";
import { routeParent } from "./diseases/route-parent.ts";
import { secretsOutOfStep } from "./diseases/secrets-out-of-step.ts";
import { servicePods } from "./diseases/service-pods.ts";
import { serviceRules } from "./diseases/service-rules.ts";
import { serviceTargetPort } from "./diseases/service-target-port.ts";
import { siteName } from "./diseases/site-name.ts";
import { staleNeighbour } from "./diseases/stale-neighbour.ts";
import { staticTag } from "./diseases/static-tag.ts";
import { timeSkew } from "./diseases/time-skew.ts";
import { traefikMiddleware } from "./diseases/traefik-middleware.ts";
import { unboundClaim } from "./diseases/unbound-claim.ts";
import { versionSkew } from "./diseases/version-skew.ts";
import { explainMissingArp, isOffNetwork } from "./address-holders.ts";
import type { Diagnosis } from "../../manifests/read/finding.ts";
import { reduceToCauses } from "./root-causes.ts";
import type { Undiagnosed } from "./documents.ts";

/** Problems that stop an application from running. These rules need only the objects in its namespace. */
export const applicationDiseases: readonly Disease[] = [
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

/** Lower layers first, so that a cause is listed before its effects. */
export const diseases: readonly Disease[] = [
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
  ...applicationDiseases,
  databaseVolume,
  rollingVolume,
  poolClash,
  poolReference,
  loadBalancerAddress,
  loadBalancerSilent,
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

/** All findings, ordered by rule and then by location. */
export function diagnose(input: DoctorInput): readonly Diagnosis[] {
  return traceToValues(input, diagnoseAmong(diseases, input));
}

export function diagnoseAmong(selection: readonly Disease[], input: DoctorInput): readonly Diagnosis[] {
  const candidates = selection
    .filter((disease) => explainUndiagnosed(disease, input) === undefined)
    .flatMap((disease) =>
      disease.diagnose(input).map((diagnosis) => ({
        disease: disease.id,
        ...diagnosis,
        ...(input.isLeftOver === true ? { severity: "warning" as const } : {}),
      })),
    );
  return reduceToCauses(input, candidates);
}

/** Rules that lack data. Missing data never counts as healthy. */
export function findUndiagnosed(input: DoctorInput): readonly Undiagnosed[] {
  const { examination } = input;
  const arpError = examination === undefined ? undefined : explainMissingArp(examination);
  return diseases.flatMap((disease) => {
    const reason = explainUndiagnosed(disease, input) ?? (disease.byArp === true ? arpError : undefined);
    return reason === undefined ? [] : [{ disease: disease.id, reason }];
  });
}

/** Describes what cannot be checked from this machine, regardless of the cluster's state. */
export function listBlindSpots({ examination }: DoctorInput): readonly string[] {
  if (examination === undefined || !isOffNetwork(examination)) return [];
  const ids = diseases.flatMap(({ id, byArp }) => (byArp === true ? [id] : []));
  return [
    `this machine is not on the cluster's network and cannot use ARP, so these checks are limited or skipped: ${ids.join(", ")}`,
  ];
}

function explainUndiagnosed(
  { requiredKinds = [], unknown }: Disease,
  input: DoctorInput,
): string | undefined {
  const kind = requiredKinds.find((one) => input.unread?.has(one) === true);
  if (kind !== undefined) return input.unread?.get(kind);
  return input.examination === undefined ? undefined : unknown?.(input.examination);
}
