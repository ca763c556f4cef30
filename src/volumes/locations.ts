import { z } from "zod";
import { LonghornReplicas } from "../kubernetes/model/operators.ts";
import { Pods, type Pod } from "../kubernetes/model/pod.ts";
import { type Api, list, listIfServed } from "../kubernetes/model/read.ts";
import {
  type ForeignVolume,
  type VolumeObject,
  isOnDataDisk,
  listAllVolumes,
  selectExternal,
} from "./foreign.ts";

export const locatedVolumeShape = z.object({
  /** NAMESPACE/NAME, or "unclaimed". */
  claim: z.string(),
  /** The name of the PersistentVolume. */
  volume: z.string().optional(),
  place: z.enum(["nodes", "data-disk", "external"]),
  /** Data is lost with all nodes of any one of these groups. Undefined: any node may have the only copy. */
  copies: z.array(z.array(z.string())).optional(),
});
export type LocatedVolume = z.infer<typeof locatedVolumeShape>;

/** The volumes of a cluster at an earlier time. */
export interface VolumeList {
  /** For messages: "the backup of 2026-01-01T03:00:00Z". */
  readonly source: string;
  readonly volumes: readonly LocatedVolume[];
}

const LONGHORN_DRIVER = "driver.longhorn.io";

/** Finds out where the data of each PersistentVolume is. @throws CastleError kubernetes/… */
export async function locateVolumes(api: Api, signal: AbortSignal): Promise<readonly LocatedVolume[]> {
  const volumes = await listAllVolumes(api, signal);
  const specs = volumes.map(({ object }) => object.spec);
  const [external, replicas = [], pods] = await Promise.all([
    selectExternal(api, volumes, signal),
    specs.some(({ csi }) => csi?.driver === LONGHORN_DRIVER)
      ? listIfServed(api, LonghornReplicas, { signal })
      : [],
    specs.some((spec) => isUnpinned(spec) || isRook(spec)) ? list(api, Pods, { signal }) : [],
  ]);
  const findCopies = ({ claim, object: { spec } }: ForeignVolume): string[][] => {
    if (spec.csi?.driver === LONGHORN_DRIVER) {
      const own = replicas
        .map((one) => one.spec)
        .filter(({ volumeName }) => volumeName === spec.csi?.volumeHandle);
      const healthy = own.filter(({ healthyAt, failedAt }) => healthyAt !== "" && failedAt === "");
      // A faulted volume can be salvaged from a failed replica.
      return [(healthy.length > 0 ? healthy : own).map(({ nodeID }) => nodeID)];
    }
    if (isRook(spec))
      return [listHosts(pods.filter(({ metadata }) => metadata.labels["app"] === "rook-ceph-osd"))];
    if (isUnpinned(spec)) return listHosts(pods.filter((pod) => usesClaim(pod, claim))).map((node) => [node]);
    const terms = spec.nodeAffinity?.required.nodeSelectorTerms ?? [];
    return terms.flatMap((term) => term.matchExpressions ?? []).map(({ values = [] }) => values);
  };
  return volumes.map((volume) => {
    const copies = findCopies(volume).filter((nodes) => nodes.length > 0);
    const outside = external.includes(volume) ? "external" : "nodes";
    return {
      claim: volume.claim,
      volume: volume.name,
      place: isOnDataDisk(volume) ? "data-disk" : outside,
      ...(copies.length > 0 && { copies }),
    };
  });
}

/** Its data is on whichever node its pods run on. */
function isUnpinned(spec: VolumeObject["spec"]): boolean {
  return "hostPath" in spec && spec.nodeAffinity === undefined;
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

export function isLostWith({ copies }: LocatedVolume, nodes: readonly string[]): boolean {
  return copies?.some((group) => group.every((node) => nodes.includes(node))) ?? nodes.length > 0;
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
