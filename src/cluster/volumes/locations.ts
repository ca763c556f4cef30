import { posix } from "node:path";
import { type Node, Nodes } from "../../clients/kubernetes/model/core.ts";
import { type Pod, Pods } from "../../clients/kubernetes/model/pod.ts";
import { type Api, list } from "../../clients/kubernetes/model/read.ts";
import { listAffinityTerms, matchesAffinity } from "../../clients/kubernetes/model/storage.ts";
import { type ForeignVolume, findFolder, isOnDataDisk, listAllVolumes, selectExternal } from "./foreign.ts";
import type { VolumeObject } from "../../formats/secrets/external-volumes.ts";
import { isKnownToHaveData, listReplicas } from "./longhorn-replicas.ts";
import { HOSTNAME } from "./persistent-volumes.ts";
import { isWiped } from "./wiped-volumes.ts";
import type { LocatedVolume } from "../../formats/home/volume-record.ts";

/** The volumes of a cluster at an earlier time. */
export interface VolumeList {
  readonly source: "record" | "backup";
  /** An ISO timestamp. */
  readonly at: string;
  readonly volumes: readonly LocatedVolume[];
}

const LONGHORN_DRIVER = "driver.longhorn.io";
const PROVISIONED_BY = "pv.kubernetes.io/provisioned-by";

/** Finds out where the data of each PersistentVolume is, if it may have any. @throws CastleError kubernetes/… */
export async function locateVolumes(api: Api, signal: AbortSignal): Promise<readonly LocatedVolume[]> {
  const volumes = (await listAllVolumes(api, signal)).filter(({ object }) => !isWiped(object));
  const specs = volumes.map(({ object }) => object.spec);
  const [external, nodes, pods, replicas] = await Promise.all([
    selectExternal(api, volumes, signal),
    specs.length > 0 ? list(api, Nodes, { signal }) : [],
    specs.some((spec) => isUnpinned(spec) || isRook(spec)) ? list(api, Pods, { signal }) : [],
    specs.some(isLonghorn) ? listReplicas(api, signal) : [],
  ]);
  const names = nodes.map(({ metadata }) => metadata.name);
  const findCopies = ({ claim, object: { spec } }: ForeignVolume): string[][] => {
    if (isLonghorn(spec)) {
      const own = replicas.filter(({ volumeName }) => volumeName === spec.csi?.volumeHandle);
      const healthy = own.filter((replica) => isKnownToHaveData(replica, nodes));
      // Otherwise, any of them may be the one from which the volume can be salvaged.
      return healthy.length > 0 ? [healthy.map(({ nodeID }) => nodeID)] : own.map(({ nodeID }) => [nodeID]);
    }
    if (isRook(spec))
      return [listHosts(pods.filter(({ metadata }) => metadata.labels["app"] === "rook-ceph-osd"))];
    if (isUnpinned(spec)) return listHosts(pods.filter((pod) => usesClaim(pod, claim))).map((node) => [node]);
    // An affinity says where a volume can be mounted, and not that each of those nodes has a copy.
    return listAllowedNodes(spec, nodes).map((node) => [node]);
  };
  return volumes.map((volume) => {
    const copies = findCopies(volume).filter((group) => group.length > 0);
    const outside = external.includes(volume) ? "external" : "nodes";
    return {
      claim: volume.claim,
      volume: volume.name,
      storageClass: volume.storageClass,
      isProvisioned: isProvisioned(volume),
      place: isOnDataDisk(volume) ? "data-disk" : outside,
      path: findFolder(volume.object),
      ...(copies.length > 0 && { copies }),
      ...(isLocatedByLabels(volume.object.spec, names) && { comparedNodes: names }),
    };
  });
}

/** The annotation is not enough, because people also put it on static volumes. */
function isProvisioned({ name, storageClass, object: { metadata } }: ForeignVolume): boolean {
  return (
    storageClass !== "" &&
    /^pvc-[\da-f-]{36}$/.test(name) &&
    metadata.annotations?.[PROVISIONED_BY] !== undefined
  );
}

/** Includes the hosts that an affinity names although their Nodes are gone. */
function listAllowedNodes(spec: VolumeObject["spec"], nodes: readonly Node[]): readonly string[] {
  const gone = listAffinityTerms(spec)
    .flatMap(({ matchExpressions }) => matchExpressions)
    .flatMap(({ key, operator, values }) => (key === HOSTNAME && operator === "In" ? values : []))
    .filter((host) => nodes.every(({ metadata }) => metadata.labels[HOSTNAME] !== host));
  return [
    ...nodes.filter((node) => matchesAffinity(spec, node)).map(({ metadata }) => metadata.name),
    ...gone,
  ];
}

/** By a zone or a similar label, and not by the names of hosts, for which CSI drivers have labels of their own. */
function isLocatedByLabels(spec: VolumeObject["spec"], nodes: readonly string[]): boolean {
  if (isLonghorn(spec) || isRook(spec)) return false;
  return !listAffinityTerms(spec).every(({ matchExpressions }) =>
    matchExpressions.some(
      ({ key, operator, values }) =>
        operator === "In" && (key === HOSTNAME || values.every((value) => nodes.includes(value))),
    ),
  );
}

/** Its data is on whichever node its pods run on. */
export function isUnpinned(spec: VolumeObject["spec"]): boolean {
  return "hostPath" in spec && spec.nodeAffinity === undefined;
}

export function isLonghorn({ csi }: VolumeObject["spec"]): boolean {
  return csi?.driver === LONGHORN_DRIVER;
}

function isRook({ csi }: VolumeObject["spec"]): boolean {
  return /\.(rbd|cephfs)\.csi\.ceph\.com$/.test(csi?.driver ?? "");
}

function listHosts(pods: readonly Pod[]): string[] {
  return [...new Set(pods.flatMap(({ spec }) => spec.nodeName || []))];
}

function usesClaim({ metadata, spec }: Pod, claim: string): boolean {
  return spec.volumes.some(
    (one) => `${metadata.namespace}/${one.persistentVolumeClaim?.claimName}` === claim,
  );
}

/** Whether one of these machines had no Node, so that it is unknown if the volume's affinity selects it. */
export function hasUnknownLabels({ comparedNodes }: LocatedVolume, nodes: readonly string[]): boolean {
  return comparedNodes !== undefined && nodes.some((node) => !comparedNodes.includes(node));
}

export function isBelow({ path }: Pick<LocatedVolume, "path">, mounts: readonly string[]): boolean {
  return (
    path !== undefined && mounts.some((mount) => posix.join(path, "/").startsWith(posix.join(mount, "/")))
  );
}

export function isLostWith(volume: LocatedVolume, nodes: readonly string[]): boolean {
  if (hasUnknownLabels(volume, nodes)) return true;
  return volume.copies?.some((group) => group.every((node) => nodes.includes(node))) ?? nodes.length > 0;
}

/**
 * The volumes that are lost when nodes are wiped: "pvc-1 (blog/data)".
 * @throws CastleError kubernetes/…
 */
export async function listLostVolumes(
  api: Api,
  signal: AbortSignal,
  nodes: readonly string[],
): Promise<readonly string[]> {
  return (await locateVolumes(api, signal))
    .filter((volume) => volume.place === "nodes" && isLostWith(volume, nodes))
    .map(({ volume, claim }) => `${volume} (${claim})`);
}
