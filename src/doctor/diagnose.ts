import type { DoctorInput, Diagnosis, Disease } from "./disease.ts";
import { addressConflict } from "./diseases/address-conflict.ts";
import { certificateExpiry } from "./diseases/certificate-expiry.ts";
import { certificateName } from "./diseases/certificate-name.ts";
import { certificateStuck } from "./diseases/certificate-stuck.ts";
import { clusterDns } from "./diseases/cluster-dns.ts";
import { crashLoop } from "./diseases/crash-loop.ts";
import { entryPointPort } from "./diseases/entry-point-port.ts";
import { etcdAlarm } from "./diseases/etcd-alarm.ts";
import { etcdSlowDisk } from "./diseases/etcd-slow-disk.ts";
import { etcdStuck } from "./diseases/etcd-stuck.ts";
import { flux } from "./diseases/flux.ts";
import { helmRelease } from "./diseases/helm-release.ts";
import { imagePull } from "./diseases/image-pull.ts";
import { ingressPort } from "./diseases/ingress-port.ts";
import { kubeletEnded } from "./diseases/kubelet-ended.ts";
import { loadBalancerAddress } from "./diseases/load-balancer-address.ts";
import { loadBalancerSilent } from "./diseases/load-balancer-silent.ts";
import { missingConfig } from "./diseases/missing-config.ts";
import { outOfMemory } from "./diseases/out-of-memory.ts";
import { podNetwork } from "./diseases/pod-network.ts";
import { podPending } from "./diseases/pod-pending.ts";
import { podSecurity } from "./diseases/pod-security.ts";
import { poolClash } from "./diseases/pool-clash.ts";
import { privilegedPort } from "./diseases/privileged-port.ts";
import { refusedObject } from "./diseases/refused-object.ts";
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
import { unboundClaim } from "./diseases/unbound-claim.ts";
import { versionSkew } from "./diseases/version-skew.ts";
import { explainMissingArp, isOffNetwork } from "./address-holders.ts";
import { reduceToCauses } from "./root-causes.ts";

/** What keeps an application from running. The objects of its namespace are enough to find these. */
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

/** From the ground up, so that the cause comes before its consequences. */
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
  ...applicationDiseases,
  poolClash,
  loadBalancerAddress,
  loadBalancerSilent,
  servicePods,
  serviceTargetPort,
  serviceRules,
  entryPointPort,
  privilegedPort,
  ingressPort,
  routeParent,
  siteName,
  certificateStuck,
  certificateName,
  certificateExpiry,
  staticTag,
];

/** A disease that cannot be diagnosed, and why. */
export interface Undiagnosed {
  readonly disease: string;
  readonly reason: string;
}

/** Every disease that what was read shows, in the order of the diseases, then of the places. */
export function diagnose(input: DoctorInput): readonly Diagnosis[] {
  return diagnoseAmong(diseases, input);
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

/** A cluster whose data is missing is not called healthy. */
export function findUndiagnosed(input: DoctorInput): readonly Undiagnosed[] {
  const { examination } = input;
  const arpError = examination === undefined ? undefined : explainMissingArp(examination);
  return diseases.flatMap((disease) => {
    const reason = explainUndiagnosed(disease, input) ?? (disease.byArp === true ? arpError : undefined);
    return reason === undefined ? [] : [{ disease: disease.id, reason }];
  });
}

/** What can never be seen from this machine, in sentences: the castle cannot change that. */
export function listBlindSpots({ examination }: DoctorInput): readonly string[] {
  if (examination === undefined || !isOffNetwork(examination)) return [];
  const ids = diseases.flatMap(({ id, byArp }) => (byArp === true ? [id] : []));
  return [
    `this machine is not on the castle's network, where ARP shows the holder of an address: ${ids.join(", ")} are seen in part or not at all`,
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
