import { formatId, hasLabels } from "../../../../clients/kubernetes/model/meta.ts";
import { type Container, type Pod, Pods, UNFINISHED } from "../../../../clients/kubernetes/model/pod.ts";
import { type Api, list } from "../../../../clients/kubernetes/model/read.ts";
import { BACKUP_PAUSE_ANNOTATION, TEMPORARY_LABEL } from "../../../../formats/kubernetes-keys.ts";
import type { Server } from "./location-servers.ts";

/** Below the 8 s after which a controller with Kubernetes' default lease gives up its leadership, and exits. */
export const MAX_PAUSE_MS = 5_000;
const SERVER_PORTS: Readonly<Record<number, string>> = { 53: "DNS", 2049: "NFS", 3260: "iSCSI" };

/** A pod that may write to claims. */
export interface Writer {
  /** NAMESPACE/NAME */
  readonly name: string;
  readonly uid: string;
  readonly node: string;
  /** NAMESPACE/CLAIM */
  readonly claims: readonly string[];
  /** Why it is never paused, as a clause. */
  readonly exemption: string | undefined;
  readonly limitMs: number;
  /** After this long, each of its probes has run again. */
  readonly probePeriodMs: number;
}

/** @param servers those of the backup's location */
export async function listWriters(
  api: Api,
  servers: readonly Server[],
  signal: AbortSignal,
): Promise<readonly Writer[]> {
  return (await list(api, Pods, { fieldSelector: UNFINISHED, signal })).flatMap(
    (pod) => describeWriter(pod, servers) ?? [],
  );
}

/** Undefined if it has no claim to write to, or no node yet. */
export function describeWriter(pod: Pod, servers: readonly Server[]): Writer | undefined {
  const { metadata, spec } = pod;
  const containers = [...spec.initContainers, ...spec.containers];
  const mounts = containers.flatMap(({ volumeMounts }) => volumeMounts);
  const claims = spec.volumes.flatMap(({ name, persistentVolumeClaim: source }) =>
    source === undefined || source.readOnly || mounts.every((mount) => mount.name !== name || mount.readOnly)
      ? []
      : `${metadata.namespace}/${source.claimName}`,
  );
  if (claims.length === 0 || spec.nodeName === undefined || TEMPORARY_LABEL in metadata.labels)
    return undefined;
  const probes = containers.flatMap(({ livenessProbe, readinessProbe }) =>
    [livenessProbe ?? [], readinessProbe ?? []].flat(),
  );
  // With a period of 10 s, a timeout of 1 s, and a threshold of 3, the third failure needs a pause of 21 s.
  const tolerated = probes.map(
    ({ periodSeconds = 10, timeoutSeconds = 1, failureThreshold = 3 }) =>
      1000 * ((failureThreshold - 1) * periodSeconds + timeoutSeconds),
  );
  const exemption = findExemption(pod, containers, servers);
  return {
    name: formatId(pod),
    uid: metadata.uid,
    node: spec.nodeName,
    claims,
    exemption: exemption && `pod ${formatId(pod)} ${exemption}`,
    limitMs: Math.min(MAX_PAUSE_MS, ...tolerated.map((milliseconds) => milliseconds / 2)),
    probePeriodMs: 1000 * Math.max(0, ...probes.map(({ periodSeconds = 10 }) => periodSeconds)),
  };
}

function findExemption(
  { metadata, spec }: Pod,
  containers: readonly Container[],
  servers: readonly Server[],
): string | undefined {
  if (/^(?:false|no)$/i.test(metadata.annotations[BACKUP_PAUSE_ANNOTATION] ?? ""))
    return `has ${BACKUP_PAUSE_ANNOTATION}: "false"`;
  const isCritical = spec.priorityClassName?.startsWith("system-") === true;
  const isDriver = containers.some(({ volumeMounts }) =>
    volumeMounts.some(({ mountPropagation }) => mountPropagation === "Bidirectional"),
  );
  const isLocation = servers.some(
    ({ namespace, selector }) => namespace === metadata.namespace && hasLabels(metadata.labels, selector),
  );
  const protocol = containers.flatMap(({ ports }) =>
    ports.flatMap((port) => SERVER_PORTS[port.containerPort] ?? []),
  )[0];
  const role = [
    isLocation && "stores the backups",
    isDriver && "is a storage driver",
    protocol !== undefined && `serves ${protocol}`,
    isCritical && "is critical for the cluster",
  ].find((one) => one !== false);
  return role && `${role}, and is never paused`;
}
