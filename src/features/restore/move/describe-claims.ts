import { groupBy } from "es-toolkit";
import type { Castle } from "../../../spec/castle.ts";
import { isContainer } from "../../../spec/driver.ts";
import { listWorkloadNodes } from "../../../spec/workload-nodes.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { formatBytes } from "../../../support/format.ts";
import type { SnapshotPod } from "../../../cluster/backup/files/saved-pods.ts";
import type { VolumeLayout } from "../empty-claims.ts";
import { DEGRADED_SETTING, type LonghornObjects } from "../storage/longhorn-objects.ts";
import { type ClaimPlace, getCapacity, measure } from "./claims.ts";

/** Longhorn reserves 30% of a system disk, and the kubelet deletes images at 85%. */
const USABLE_SHARE = 0.7;
const WAYS_OUT =
  "choose another storage class with --map-class CLAIM=CLASS, or leave a claim's data out with --except CLAIM";

const join = (places: readonly ClaimPlace[]) => places.map(({ volume }) => volume.claim).join(", ");

const format = ({ volume, copy }: ClaimPlace) =>
  `${volume.claim} (${copy ? formatBytes(copy.bytes) : "no data of its own in the backup"})`;

/** Says where each claim goes, and which manifests no longer match. */
export function describePlaces(
  places: readonly ClaimPlace[],
  { folders }: VolumeLayout,
  pods: readonly SnapshotPod[],
  hasNewHosts: boolean,
): string[] {
  const describe = ({ volume, former, isLocal, mapped, node }: ClaimPlace) => {
    if (mapped !== undefined)
      return `On new volumes of the class ${mapped}${node === undefined ? "" : ` on ${node}`}`;
    if (node !== undefined) return node === former ? `Still on ${node}` : `Moved to ${node}`;
    if (isLocal) return "Without a node";
    if (hasNewHosts && folders.get(volume.volume)?.isProxmoxDisk === true)
      return "On disks of the former Proxmox, so they need --map-class";
    return volume.place === "external"
      ? "On a server, which the nodes must be able to reach"
      : "Placed by their storage system";
  };
  const mapped = places.filter((one) => one.mapped !== undefined);
  const sets = pods.flatMap(({ workload, claims }) =>
    workload.startsWith("StatefulSet ") && mapped.some(({ volume }) => claims.includes(volume.claim))
      ? workload
      : [],
  );
  const pinned = places.flatMap(({ volume: { volume, isProvisioned, path }, moves, isOwn }) =>
    moves && !isOwn && path !== undefined && isProvisioned !== true && folders.get(volume)?.hasAffinity
      ? (volume ?? [])
      : [],
  );
  return [
    ...Object.entries(groupBy(places, describe)).map(
      ([place, own]) => `${place}: ${own.map(format).join(", ")}.`,
    ),
    ...(mapped.length === 0
      ? []
      : [
          `The new volumes of ${join(mapped)} get the backup's data, even if the former ones have survived with newer data.`,
          `Change the storage class in the manifests of ${join(mapped)} too. Kubernetes rejects the old one, and a tool that then replaces a claim gives it an empty volume.`,
        ]),
    ...[...new Set(sets)].map(
      (name) =>
        `The claim template of ${name} cannot change. Its old class matters only for new replicas. Before you apply another, delete the StatefulSet with --cascade=orphan, which keeps its pods and claims.`,
    ),
    ...(pinned.length === 0
      ? []
      : [`Change the node affinity in the manifests of the PersistentVolumes ${pinned.join(", ")} too.`]),
  ];
}

export interface ClaimFit {
  readonly notes: readonly string[];
  readonly refusals: readonly CastleError[];
}

/** Compares the data with the disks in castle.yaml. It refuses only what cannot work. */
export function checkFit(
  castle: Castle,
  places: readonly ClaimPlace[],
  longhorn: LonghornObjects | undefined,
): ClaimFit {
  const notes: string[] = [];
  const refusals: CastleError[] = [];
  const compare = (disks: string, nodes: Castle["nodes"], own: readonly ClaimPlace[], reserved = 0) => {
    const [isOwn, bytes] = [own[0]?.isOwn === true, measure(own)];
    const capacity = nodes.reduce((sum, node) => sum + getCapacity(node, isOwn), 0);
    const needed = `${formatBytes(bytes)} of data${reserved === 0 ? "" : `, for which Longhorn reserves ${formatBytes(reserved)}`}`;
    const sizes = `${formatBytes(capacity)} on ${disks} for ${needed}`;
    if (bytes === 0) return;
    if (!isOwn && nodes.some((node) => node.metal !== undefined || isContainer(castle, node)))
      notes.push(`castle does not know whether ${needed} fits on ${disks}.`);
    else if (bytes <= capacity)
      notes.push(
        `${Math.max(bytes, reserved) > (isOwn ? 0.9 : USABLE_SHARE) * capacity ? "May not fit" : "Fits"}: ${sizes}.`,
      );
    else {
      const hint = `in castle.yaml, increase ${isOwn ? "storage.size" : "disk"} or add a node; or ${WAYS_OUT}`;
      refusals.push(
        new CastleError("volume/disk-full", {
          message: `There is no room for ${join(own)}: castle.yaml has ${sizes}`,
          hint,
        }),
      );
    }
  };
  for (const node of castle.nodes) {
    const disks = groupBy(
      places.filter((one) => one.node === node.name),
      ({ isOwn }) => (isOwn ? "data disk" : "disks"),
    );
    for (const [disk, own] of Object.entries(disks)) compare(`the ${disk} of ${node.name}`, [node], own);
  }
  const find = ({ volume }: ClaimPlace) => longhorn?.volumes.find(({ claim }) => claim === volume.claim);
  const replicated = places.filter((one) => !one.isLocal && one.mapped === undefined && find(one));
  const reserved = replicated.reduce((sum, one) => sum + (find(one)?.size ?? 0), 0);
  const working = listWorkloadNodes(castle);
  compare("the nodes that run pods", working, replicated, reserved);
  const degraded = replicated.filter((one) => (find(one)?.replicas.length ?? 0) > working.length);
  if (longhorn?.needsAllReplicas && degraded.length > 0)
    notes.push(
      `Longhorn does not attach ${join(degraded)} with fewer nodes than replicas. Add nodes, or use --map-class, or run this while the restore waits: castle kubectl -- patch settings.longhorn.io ${DEGRADED_SETTING} -n longhorn-system --type merge -p '{"value":"true"}'`,
    );
  const stranded = places.filter(
    ({ moves, node, copy }) => moves && node === undefined && copy !== undefined,
  );
  if (stranded.length > 0)
    refusals.push(
      new CastleError("volume/no-storage", {
        message: `No node in castle.yaml can take ${join(stranded)}. A folder needs a node that runs pods, mounts the same disk, and has no other volume at its path`,
        hint: `add such a node; or ${WAYS_OUT}`,
      }),
    );
  return { notes, refusals };
}
