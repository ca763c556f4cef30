import { z } from "zod";
import type { Keys } from "../../../clients/etcd/history.ts";
import { createSnapshotApi } from "../../../clients/etcd/objects.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { flag, objectShape, text } from "../../../clients/kubernetes/model/meta.ts";
import { Pods } from "../../../clients/kubernetes/model/pod.ts";
import { list } from "../../../clients/kubernetes/model/read.ts";
import { type DiskSurvey, readFolder } from "./node-folders.ts";
import { NEWER_BACKUP, type Risk } from "./risk.ts";
import { readStored } from "./stored-objects.ts";

const claimShape = z.object({ volumeClaimTemplate: z.unknown().optional() });
const zonesShape = z.object({ zones: z.array(claimShape).nullish() });
const clusterShape = objectShape.extend({
  spec: z.object({
    dataDirHostPath: text,
    external: z.object({ enable: flag }).prefault({}),
    mon: claimShape.extend({ ...zonesShape.shape, stretchCluster: zonesShape.nullish() }).prefault({}),
    cleanupPolicy: z.object({ confirmation: text, wipeDevicesFromOtherClusters: flag }).prefault({}),
  }),
});

export type CephCluster = z.infer<typeof clusterShape> & {
  /** Their IDs, such as "a", and their nodes. */
  readonly monitors: readonly { readonly id: string; readonly node: string }[];
};

/** The Ceph clusters whose data is on the nodes. @returns undefined if they are not readable */
export async function readCephClusters(
  keys: Keys,
  signal: AbortSignal,
): Promise<readonly CephCluster[] | undefined> {
  const clusters = readStored(keys, "ceph.rook.io/cephclusters", clusterShape)?.filter(
    ({ spec }) => !spec.external.enable,
  );
  const pods = clusters?.length
    ? await list(createSnapshotApi(keys), Pods, { signal }).catch(ignoreFailure)
    : [];
  return (
    pods &&
    clusters?.map((cluster) => {
      const monitors = pods.flatMap(({ metadata: { namespace, labels }, spec }) => {
        const isOwn = namespace === cluster.metadata.namespace && labels["app"] === "rook-ceph-mon";
        return isOwn && !("mon_canary" in labels)
          ? [[labels["ceph_daemon_id"] ?? "", spec.nodeName ?? ""] as const]
          : [];
      });
      return { ...cluster, monitors: [...new Map(monitors)].map(([id, node]) => ({ id, node })) };
    })
  );
}

/** @param live the cluster with its UID, if etcd can be read */
export async function findCephRisks(
  survey: DiskSurvey,
  cluster: CephCluster,
  live: CephCluster | undefined,
): Promise<readonly Risk[]> {
  const { metadata, spec, monitors } = cluster;
  const name = `the CephCluster ${metadata.namespace}/${metadata.name}`;
  const { confirmation, wipeDevicesFromOtherClusters } = spec.cleanupPolicy;
  const isDeleted = confirmation !== "" && metadata.deletionTimestamp !== undefined;
  const risks: Risk[] = [];
  if (isDeleted || (wipeDevicesFromOtherClusters && live === undefined))
    risks.push({
      message: `The cleanupPolicy of ${name} in this backup lets Rook erase the disks of a Ceph cluster that was created since`,
      hint: "restore a backup without that policy",
      otherwise: "go on if Ceph was not installed again",
      effects: [{ kind: "lose-unknown-volumes" }],
    });
  const usable = await countUsableMonitors(survey, cluster, live);
  if (2 * usable <= monitors.length)
    risks.push({
      message: `Only ${usable} of the backup's ${monitors.length} monitors of ${name} are known to be current. Without a quorum of them, none of its volumes can be mounted`,
      hint: NEWER_BACKUP,
      otherwise: `go on, and then follow "Restoring Mon Quorum" in Rook's disaster recovery guide`,
    });
  return risks;
}

/** Rook leaves the folder of a monitor that it has replaced, and gives the new one the next ID: a, …, z, aa. */
async function countUsableMonitors(
  survey: DiskSurvey,
  { spec, monitors }: CephCluster,
  live: CephCluster | undefined,
): Promise<number> {
  const isLive = ({ id }: { id: string }) => live?.monitors.some((one) => one.id === id) === true;
  const templates = [spec.mon, ...(spec.mon.zones ?? []), ...(spec.mon.stretchCluster?.zones ?? [])];
  if (templates.some((one) => one.volumeClaimTemplate !== undefined)) return monitors.filter(isLive).length;
  const found = survey.nodes.map(async (surveyed) => {
    const { content = [] } = await readFolder(survey, surveyed, spec.dataDirHostPath, {
      read: (_, names) => names,
    });
    const ids = content.flatMap((name) => /^mon-([a-z]+)$/.exec(name)?.[1] ?? []);
    return ids.map((id) => ({ id, node: surveyed.node.name }));
  });
  const folders = (await Promise.all(found)).flat();
  const present = monitors.filter((one) =>
    folders.some(({ id, node }) => id === one.id && node === one.node),
  );
  const newer = folders.filter(({ id }) => monitors.every((one) => id.padStart(3) > one.id.padStart(3)));
  // Without the current objects, each newer monitor may have replaced any of them. A failed attempt uses its ID again.
  return Math.max(present.length - new Set(newer.map(({ id }) => id)).size, present.filter(isLive).length);
}
