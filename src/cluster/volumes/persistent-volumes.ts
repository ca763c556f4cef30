import { randomUUID } from "node:crypto";
import type { ApiCall } from "../../clients/kubernetes/api.ts";
import { listPath, objectPath } from "../../clients/kubernetes/model/kind.ts";
import { hasFinished, listClaimNames, Pods } from "../../clients/kubernetes/model/pod.ts";
import { type Api, find, list } from "../../clients/kubernetes/model/read.ts";
import {
  type PersistentVolumeClaim,
  PersistentVolumeClaims,
  PersistentVolumes,
} from "../../clients/kubernetes/model/storage.ts";
import { assertAccepted, MANAGER_QUERY } from "../../clients/kubernetes/model/write.ts";
import { changeIfExists } from "../../clients/kubernetes/read-resource.ts";
import {
  areaPath,
  type Claim,
  formatClaim,
  parseClaim,
  STORAGE_CLASS,
  type VolumeLocation,
  volumePath,
} from "../../manifests/platform/storage/layout.ts";
import { DELETABLE_ANNOTATION, NEW_VOLUME_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import { isSameClaim } from "./names.ts";

export const HOSTNAME = "kubernetes.io/hostname";

const VOLUMES = listPath(PersistentVolumes);

export interface PersistentVolume extends VolumeLocation {
  readonly name: string;
  readonly uid: string;
  /** Of the claim that it is or was bound to. */
  readonly claimUid: string | undefined;
  readonly isTerminating: boolean;
}

/** The PersistentVolumes that point at a claim's folder on a data disk. */
export async function listPersistentVolumes(
  api: Api,
  signal: AbortSignal,
): Promise<readonly PersistentVolume[]> {
  const volumes = await list(api, PersistentVolumes, { signal });
  return volumes.flatMap(({ metadata: { name, uid, deletionTimestamp }, spec }) => {
    if (spec.storageClassName !== STORAGE_CLASS || spec.local === undefined) return [];
    const claim = parseClaim(spec.local.path.replace(`${areaPath("volumes")}/`, ""));
    const node = spec.nodeAffinity?.required.nodeSelectorTerms[0]?.matchExpressions?.[0]?.values?.[0];
    if (claim === undefined || node === undefined) return [];
    const isTerminating = deletionTimestamp !== undefined;
    return [{ name, uid, claim, node, claimUid: spec.claimRef?.uid, isTerminating }];
  });
}

export function selectByClaim<T extends VolumeLocation>(all: readonly T[], claim: Claim): readonly T[] {
  return all.filter((one) => isSameClaim(one.claim, claim));
}

/**
 * Makes a claim use its folder on this node, now or when the claim is created. A claim cannot change its volume, nor a
 * volume its node, so a volume on another node is created again under its name.
 */
export async function bindVolume(api: Api, location: VolumeLocation, signal: AbortSignal): Promise<void> {
  const { claim, node } = location;
  const found = await find(api, PersistentVolumeClaims, { ...claim, signal });
  const object = found !== undefined && isOurs(found) ? found : undefined;
  const volumes = selectByClaim(await listPersistentVolumes(api, signal), claim);
  const usable = volumes.filter((volume) => volume.node === node && !volume.isTerminating);
  // The provisioner would choose the same name, so the two cannot create a volume each.
  const name = object?.spec.volumeName ?? usable[0]?.name ?? `pvc-${object?.metadata.uid ?? randomUUID()}`;
  const existing = volumes.find((volume) => volume.name === name);
  if (existing === undefined || !usable.includes(existing)) {
    if (existing !== undefined) await deleteVolume(api, existing, signal);
    await write(api, { method: "POST", path: VOLUMES, body: buildVolume(name, location, object), signal });
  }
  // Only now: while a claim's name has no volume, a new claim of that name would get an empty one.
  for (const other of volumes) if (other !== existing) await deleteVolume(api, other, signal);
  if (object === undefined) return;
  await bindClaim(api, object, name, signal);
  await deleteMisplacedPods(api, location, signal);
}

/** Deletes a claim's PersistentVolume, but no data. The next claim of that name gets a new volume. */
export async function unbindVolume(api: Api, claim: Claim, signal: AbortSignal): Promise<void> {
  for (const volume of selectByClaim(await listPersistentVolumes(api, signal), claim))
    await deleteVolume(api, volume, signal);
}

/** Deletes a claim that no running pod uses. Kubernetes would keep it for as long as a finished Job's pod exists. */
export async function deleteClaim(api: Api, claim: Claim, signal: AbortSignal): Promise<void> {
  const call = { path: claimPath(claim), signal };
  await changeIfExists(api, { ...call, method: "DELETE" });
  await changeIfExists(api, {
    ...call,
    method: "PATCH",
    contentType: "application/strategic-merge-patch+json",
    body: { metadata: { "$deleteFromPrimitiveList/finalizers": ["kubernetes.io/pvc-protection"] } },
  });
}

/**
 * Binds each waiting claim to the volume of its name, or lets the provisioner create one. Completes resizes, for which
 * a folder needs no change.
 * @returns a log line for each claim that was changed, or could not be
 */
export async function bindWaitingClaims(api: Api, signal: AbortSignal): Promise<readonly string[]> {
  const claims = await list(api, PersistentVolumeClaims, { signal });
  const waiting = claims.filter((object) => isOurs(object) && isWaiting(object));
  if (waiting.length === 0) return [];
  const volumes = await listPersistentVolumes(api, signal);
  const bind = async (object: PersistentVolumeClaim) => {
    const { uid, annotations } = object.metadata;
    const [volume, ...others] = selectByClaim(volumes, object.metadata);
    if (object.spec.volumeName !== undefined) {
      if (volume?.name !== object.spec.volumeName) return undefined;
      await bindClaim(api, object, volume.name, signal);
      const capacity = object.spec.resources.requests;
      await write(api, {
        path: `${claimPath(object.metadata)}/status`,
        body: { status: { capacity } },
        signal,
      });
      return `resized to ${capacity.storage}`;
    }
    if (volume === undefined) {
      if (annotations[NEW_VOLUME_ANNOTATION] === uid) return undefined;
      const body = { metadata: { uid, annotations: { [NEW_VOLUME_ANNOTATION]: uid } } };
      await write(api, { path: claimPath(object.metadata), body, signal });
      return "has no data, and gets a new volume";
    }
    if (others.length > 0 || volume.isTerminating) return "is waiting for castle up, or for a move to finish";
    if (volume.claimUid === uid) return undefined;
    await bindClaim(api, object, volume.name, signal);
    return `bound to its data on ${volume.node}`;
  };
  const lines: string[] = [];
  for (const object of waiting) {
    // A claim that the API refuses to change must not hold up the others.
    const result = await bind(object).catch(String);
    if (result !== undefined) lines.push(`${formatClaim(object.metadata)}: ${result}`);
  }
  return lines;
}

function isWaiting({ spec, status }: PersistentVolumeClaim): boolean {
  const { storage } = spec.resources.requests;
  return spec.volumeName === undefined || (status.capacity?.storage ?? storage) !== storage;
}

/** Not a claim that got the default class but names a volume of the user's own. */
function isOurs({
  spec: { storageClassName, volumeMode, volumeName = "pvc-" },
}: PersistentVolumeClaim): boolean {
  return storageClassName === STORAGE_CLASS && volumeMode !== "Block" && volumeName.startsWith("pvc-");
}

function claimPath(claim: Claim): string {
  return objectPath(PersistentVolumeClaims, claim);
}

function buildVolume(
  name: string,
  { claim, node }: VolumeLocation,
  object: PersistentVolumeClaim | undefined,
) {
  const matchExpressions = [{ key: HOSTNAME, operator: "In", values: [node] }];
  return {
    apiVersion: "v1",
    kind: "PersistentVolume",
    metadata: { name },
    spec: {
      storageClassName: STORAGE_CLASS,
      persistentVolumeReclaimPolicy: "Retain",
      local: { path: volumePath(claim) },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } },
      ...buildBinding(claim, object),
    },
  };
}

/** Without a claim the size is one byte: Kubernetes would bind a larger volume to a claim of any class. */
function buildBinding({ namespace, name }: Claim, object: PersistentVolumeClaim | undefined) {
  return {
    claimRef: { apiVersion: "v1", kind: "PersistentVolumeClaim", namespace, name, uid: object?.metadata.uid },
    accessModes: object?.spec.accessModes ?? ["ReadWriteOnce"],
    capacity: { storage: object?.spec.resources.requests.storage ?? "1" },
  };
}

async function bindClaim(
  api: Api,
  object: PersistentVolumeClaim,
  volumeName: string,
  signal: AbortSignal,
): Promise<void> {
  const { metadata } = object;
  await write(api, {
    path: `${VOLUMES}/${volumeName}`,
    body: { spec: buildBinding(metadata, object) },
    signal,
  });
  // The provisioner ignores a claim that names its volume.
  const body = { metadata: { uid: metadata.uid }, spec: { volumeName } };
  await write(api, { path: claimPath(metadata), body, signal });
}

/** Deletes the object, even while it is bound, but no data. */
export async function deleteVolume(
  api: Api,
  { name, uid }: Pick<PersistentVolume, "name" | "uid">,
  signal: AbortSignal,
): Promise<void> {
  const call = { path: `${VOLUMES}/${name}`, signal };
  await write(api, { ...call, body: { metadata: { uid, annotations: { [DELETABLE_ANNOTATION]: "true" } } } });
  await write(api, { ...call, method: "DELETE", body: { preconditions: { uid } } });
  // A finalizer keeps a bound volume, and comes back if it is removed before the deletion.
  await write(api, { ...call, body: { metadata: { uid, finalizers: null } } });
}

/** A pod that was scheduled to the volume's previous node would wait there forever. */
async function deleteMisplacedPods(
  api: Api,
  { claim, node }: VolumeLocation,
  signal: AbortSignal,
): Promise<void> {
  const { namespace } = claim;
  for (const pod of await list(api, Pods, { namespace, signal })) {
    if ((pod.spec.nodeName ?? node) === node || hasFinished(pod)) continue;
    if (listClaimNames(pod.spec).includes(claim.name))
      await write(api, {
        method: "DELETE",
        path: objectPath(Pods, { namespace, name: pod.metadata.name }),
        signal,
      });
  }
}

/** A merge patch by default. An object that is gone needs no change. */
async function write(api: Api, { method = "PATCH", path, ...call }: ApiCall): Promise<void> {
  const contentType = method === "PATCH" ? "application/merge-patch+json" : "application/json";
  const response = await api.call({
    ...call,
    method,
    contentType,
    path: path + MANAGER_QUERY,
  });
  if (response.status !== 404 || method === "POST") assertAccepted(path, response);
}
