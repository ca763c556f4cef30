import { join, posix } from "node:path";
import { z } from "zod";
import { defineKind, type ObjectOf } from "../../clients/kubernetes/model/kind.ts";
import { formatId, isTerminating, listOf, text } from "../../clients/kubernetes/model/meta.ts";
import { nameWorkload, findOwner } from "../../clients/kubernetes/model/pod.ts";
import { type Api, list } from "../../clients/kubernetes/model/read.ts";
import { PersistentVolumes, StorageClasses } from "../../clients/kubernetes/model/storage.ts";
import { createObject, patchObject } from "../../clients/kubernetes/model/write.ts";
import { SHARED_MOUNT_POINT } from "../../lab/machine/names.ts";
import { findFolder, isOnDataDisk, listAllVolumes } from "../../cluster/volumes/foreign.ts";
import { STORAGE_CLASS } from "../../manifests/platform/storage/layout.ts";
import { NO_DATA_ANNOTATION, TWIN_PROVISIONER } from "../../formats/kubernetes-keys.ts";
import { ANY_NODE } from "./twin-volumes-snapshot.ts";
import { createEmptyVolume, type TwinVolume } from "./twin-volumes.ts";

export interface TwinStorage {
  readonly api: Api;
  readonly volumes: readonly TwinVolume[];
  /** The folder of this machine that the nodes share. */
  readonly folder: string;
  /** When the backup was taken, ISO 8601. */
  readonly taken: string;
  readonly signal: AbortSignal;
}

const Claims = defineKind("v1", "PersistentVolumeClaim", {
  spec: z.object({
    storageClassName: text,
    volumeName: text,
    volumeMode: z.string().default("Filesystem"),
    accessModes: listOf(z.string()),
    resources: z.object({ requests: z.unknown() }),
    selector: z.object({}).optional(),
    dataSourceRef: z.object({ kind: text }).optional(),
  }),
});
type Claim = ObjectOf<typeof Claims>;

const PodVolumes = defineKind("v1", "Pod", {
  spec: z.object({
    volumes: listOf(
      z.looseObject({
        name: text,
        hostPath: z.object({ path: text }).optional(),
        persistentVolumeClaim: z.object({ claimName: text }).optional(),
      }),
    ),
  }),
});

const PROVISIONED = "pv.kubernetes.io/provisioned-by";
/** The folders of a node that hold no application's data. */
const SYSTEM_PATH =
  /^\/(?:|dev|sys|proc|run|etc|lib|usr|tmp|opt\/cni|var\/(?:run|log|lib\/(?:kubelet|containerd|cni|calico)))(?:\/|$)/;
const REMOTE_SOURCES = ["nfs", "iscsi", "cephfs", "rbd", "fc", "glusterfs", "azureFile"];

/** Stands in for the cluster's provisioners. A claim that they would leave pending stays pending. */
export async function bindNewClaims({ api, volumes, folder, signal }: TwinStorage): Promise<void> {
  const waiting = (await list(api, Claims, { signal })).filter(needsVolume);
  if (waiting.length === 0) return;
  const [classes, present] = await Promise.all([
    list(api, StorageClasses, { signal }),
    listAllVolumes(api, signal),
  ]);
  const dynamic = classes.filter(({ provisioner }) => provisioner !== "kubernetes.io/no-provisioner");
  for (const claim of waiting) {
    const { namespace, name, uid } = claim.metadata;
    const { storageClassName, accessModes, volumeMode, resources } = claim.spec;
    if (dynamic.every(({ metadata }) => metadata.name !== storageClassName)) continue;
    const bound = { claimRef: { namespace, name, uid }, accessModes, capacity: resources.requests };
    // On castle's class, a claim gets the data of an earlier one with its name.
    const kept = present.find((one) => isOnDataDisk(one) && one.claim === formatId(claim));
    if (storageClassName === STORAGE_CLASS && kept !== undefined) {
      await patchObject(api, PersistentVolumes, { name: kept.name, signal }, { spec: bound });
      continue;
    }
    const [reason, own] = [explainUnfilled(claim, volumes), `.new-${encodeURIComponent(uid)}`];
    if (reason === undefined) await createEmptyVolume(join(folder, own));
    // A provisioner that runs on the twin would choose the same name, so only one of the two succeeds.
    const metadata = {
      name: `pvc-${uid}`,
      annotations: { [PROVISIONED]: TWIN_PROVISIONER, [NO_DATA_ANNOTATION]: reason },
    };
    const spec = {
      ...bound,
      storageClassName,
      volumeMode,
      local: { path: posix.join(SHARED_MOUNT_POINT, own) },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [ANY_NODE] }] } },
    };
    await createObject(api, PersistentVolumes, { metadata, spec }, signal);
  }
}

function needsVolume(claim: Claim): boolean {
  const { volumeName, selector, storageClassName, accessModes } = claim.spec;
  if (volumeName !== "" || selector !== undefined || isTerminating(claim)) return false;
  return storageClassName !== STORAGE_CLASS || accessModes.every((mode) => mode.startsWith("ReadWriteOnce"));
}

/** A populator, such as VolSync, has nothing to restore for a claim that never existed. */
function explainUnfilled(claim: Claim, volumes: readonly TwinVolume[]): string | undefined {
  if (claim.spec.volumeMode === "Block") return "it is a raw block device";
  const kind = claim.spec.dataSourceRef?.kind;
  if (kind === undefined) return undefined;
  const hasData =
    ["PersistentVolumeClaim", "VolumeSnapshot"].includes(kind) ||
    volumes.some((one) => one.claim === formatId(claim));
  return hasData ? `it is filled from a ${kind}` : undefined;
}

/** @returns why a workload lacks data that it has in the cluster, by its name: `Deployment shop/cart` */
export async function listUntestable(storage: TwinStorage): Promise<ReadonlyMap<string, string>> {
  const { api, signal } = storage;
  const [pods, claims, volumes] = await Promise.all([
    list(api, PodVolumes, { signal }),
    list(api, Claims, { signal }),
    list(api, PersistentVolumes, { signal }),
  ]);
  const byVolume = new Map(volumes.map((volume) => [volume.metadata.name, explainLack(storage, volume)]));
  const byClaim = new Map(claims.map((claim) => [formatId(claim), byVolume.get(claim.spec.volumeName)]));
  const found = new Map<string, string>();
  for (const pod of pods) {
    const { namespace } = pod.metadata;
    const reasons = pod.spec.volumes.flatMap((volume) => {
      if (REMOTE_SOURCES.some((source) => source in volume))
        return `the twin cannot reach the server of its volume ${volume.name}`;
      const path = ["DaemonSet", "Node"].includes(findOwner(pod)?.kind ?? "")
        ? undefined
        : volume.hostPath?.path;
      if (path !== undefined && !SYSTEM_PATH.test(path))
        return `the twin has no data for its hostPath ${path}`;
      const claim = `${namespace}/${volume.persistentVolumeClaim?.claimName ?? ""}`;
      const reason = byClaim.get(claim);
      return reason === undefined ? [] : `the twin has no data for ${claim}, because ${reason}`;
    });
    if (reasons.length > 0) found.set(nameWorkload(pod), reasons.join("; "));
  }
  return found;
}

function explainLack(
  { volumes, taken }: TwinStorage,
  volume: ObjectOf<typeof PersistentVolumes>,
): string | undefined {
  const { name, annotations, creationTimestamp = taken } = volume.metadata;
  const reason = annotations[NO_DATA_ANNOTATION] ?? volumes.find((one) => one.name === name)?.reason;
  if (reason !== undefined || findFolder(volume)?.startsWith(`${SHARED_MOUNT_POINT}/`) === true)
    return reason;
  const isNew = PROVISIONED in annotations && Date.parse(creationTimestamp) > Date.parse(taken);
  return isNew ? undefined : `its PersistentVolume ${name} is outside the twin`;
}
