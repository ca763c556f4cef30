import { type SavedClaim, savedClaimShape } from "../../../../formats/backup/contents.ts";
import { ignoreFailure } from "../../../../support/errors/failure.ts";
import { Namespaces } from "../../../../clients/kubernetes/model/core.ts";
import { listClaimNames, Pods } from "../../../../clients/kubernetes/model/pod.ts";
import { type Api, find, list } from "../../../../clients/kubernetes/model/read.ts";
import {
  listAffinityTerms,
  PersistentVolumeClaims,
  PersistentVolumes,
} from "../../../../clients/kubernetes/model/storage.ts";
import { createObject, patchObject } from "../../../../clients/kubernetes/model/write.ts";
import {
  findFolder,
  isOnDataDisk,
  listAllVolumes,
  selectExternal,
  toPortable,
} from "../../../volumes/foreign.ts";
import { volumeShape } from "../../../../formats/secrets/external-volumes.ts";
import { type Claim, formatClaim, STORAGE_CLASS } from "../../../../manifests/platform/storage/layout.ts";
import { deleteClaim } from "../../../volumes/persistent-volumes.ts";
import type { VolumeAccess } from "../stop-workloads.ts";
import { DELETABLE_ANNOTATION } from "../../../../formats/kubernetes-keys.ts";
import { dropSource, findSource, keepPopulator } from "./data-sources.ts";
import { releaseFields } from "./field-ownership.ts";
import { addArchives } from "./wal-archive.ts";

export const Claims = { ...PersistentVolumeClaims, shape: savedClaimShape.shape.claim };
/** The annotations that describe a claim's binding to one volume. */
const BINDING =
  /^(?:(?:pv|volume)\.kubernetes\.io\/|volume\.beta\.kubernetes\.io\/storage-provisioner|castle\.dev\/(?:new-volume|deletable|restored|checked))/;

export function nameSaved({ claim }: SavedClaim): string {
  return formatClaim(claim.metadata);
}

/** What is needed to create each claim again, with the volume that it has now. */
export async function readDefinitions(api: Api, signal: AbortSignal): Promise<readonly SavedClaim[]> {
  const claims = await list(api, Claims, { signal });
  if (claims.length === 0) return [];
  const [volumes, namespaces, pods] = await Promise.all([
    listAllVolumes(api, signal),
    list(api, Namespaces, { signal }),
    list(api, Pods, { signal }),
  ]);
  const external = await selectExternal(api, volumes, signal);
  const definitions = claims.map(({ metadata, spec }): SavedClaim => {
    const { labels = {}, annotations = {} } =
      namespaces.find((one) => one.metadata.name === metadata.namespace)?.metadata ?? {};
    const volume = volumes.find(({ name }) => name === spec.volumeName);
    const own = Object.fromEntries(
      Object.entries(metadata.annotations).filter(([key]) => !BINDING.test(key)),
    );
    const saved = {
      claim: { metadata: { ...metadata, annotations: own }, spec },
      namespace: { labels, annotations },
    };
    if (volume === undefined) return saved;
    if (isOnDataDisk(volume)) return { ...saved, place: "data-disk" };
    if (external.includes(volume)) return { ...saved, place: "external", volume: toPortable(volume.object) };
    const pod = pods.find(
      (one) =>
        one.metadata.namespace === metadata.namespace && listClaimNames(one.spec).includes(metadata.name),
    );
    const folder = findFolder(volume.object);
    const node =
      pod?.spec.nodeName ?? listAffinityTerms(volume.object.spec)[0]?.matchExpressions[0]?.values[0];
    if (folder === undefined)
      return volume.object.spec.nodeAffinity === undefined ? saved : { ...saved, node };
    return {
      ...saved,
      place: folder.startsWith("/var/mnt/") ? "user-volume" : undefined,
      node,
      volume: toPortable(volume.object),
    };
  });
  return addArchives(definitions, () => api, signal);
}

/** The same claim for another etcd, which has neither its owners nor the volumes of the cluster's own drivers. */
export function detachDefinition(saved: SavedClaim): SavedClaim {
  const { metadata, spec } = saved.claim;
  const volumeName = saved.volume === undefined ? undefined : spec.volumeName;
  return {
    ...saved,
    claim: { metadata: { ...metadata, ownerReferences: undefined }, spec: { ...spec, volumeName } },
  };
}

/** The same claim with a new volume. @param chosenClass the user has asked for castle's backup, so no populator fills it */
export function renewDefinition(
  { claim: { metadata, spec }, namespace, node, walArchive }: SavedClaim,
  chosenClass?: string,
): SavedClaim {
  const storageClassName = chosenClass ?? spec.storageClassName;
  const claim = { metadata, spec: { ...spec, storageClassName, volumeName: undefined, selector: undefined } };
  return { namespace, node, walArchive, claim: chosenClass === undefined ? claim : dropSource(claim) };
}

/** Whether the claim has no volume yet, and a source that `createClaim` would leave out. 0.5.0 has created such claims. */
export async function waitsForOtherSource(
  api: Api,
  saved: SavedClaim,
  signal: AbortSignal,
): Promise<boolean> {
  const live = await find(api, Claims, { ...saved.claim.metadata, signal });
  if (live === undefined || live.spec.volumeName !== undefined) return false;
  return findSource(live) !== undefined && findSource(keepPopulator(saved.claim)) === undefined;
}

/** Creates what is missing of the namespace, the volume and the claim, and leaves their fields to the application's tools. */
export async function createClaim(api: Api, saved: SavedClaim, signal: AbortSignal): Promise<void> {
  const { metadata, spec } = saved.claim;
  if ((await find(api, Claims, { ...metadata, signal })) === undefined)
    await createObjects(api, saved, signal);
  // The data does not depend on this. `castle up` tries again, and warns.
  await Promise.all([
    releaseFields(api, Namespaces, { name: metadata.namespace }, signal),
    releaseFields(api, Claims, metadata, signal),
    saved.volume !== undefined &&
      spec.volumeName !== undefined &&
      releaseFields(api, PersistentVolumes, { name: spec.volumeName }, signal),
  ]).catch(ignoreFailure);
}

async function createObjects(
  api: Api,
  { claim, namespace, volume }: SavedClaim,
  signal: AbortSignal,
): Promise<void> {
  await createObject(api, Namespaces, { metadata: { name: claim.metadata.namespace, ...namespace } }, signal);
  if (volume !== undefined) await createObject(api, PersistentVolumes, volumeShape.parse(volume), signal);
  const { volumeName } = claim.spec;
  const isReserved =
    volumeName !== undefined && (await reserveVolume(api, volumeName, claim.metadata, signal));
  // A claim that names its volume is not filled, so it keeps the source that its manifest has.
  const unbound = keepPopulator({ ...claim, spec: { ...claim.spec, volumeName: undefined } });
  await createObject(api, PersistentVolumeClaims, isReserved ? claim : unbound, signal);
}

/** Lets the next claim of this name bind the volume of a deleted one. @returns false if the volume is gone, going, or taken */
export async function reserveVolume(
  api: Api,
  name: string,
  claim: Claim,
  signal: AbortSignal,
): Promise<boolean> {
  const volume = await find(api, PersistentVolumes, { name, signal });
  if (volume === undefined || volume.spec.storageClassName === STORAGE_CLASS) return false;
  const { claimRef, persistentVolumeReclaimPolicy } = volume.spec;
  if (claimRef?.uid === undefined) return true;
  if (
    persistentVolumeReclaimPolicy !== "Retain" ||
    `${claimRef.namespace}/${claimRef.name}` !== formatClaim(claim)
  )
    return false;
  await patchObject(
    api,
    PersistentVolumes,
    { name, signal },
    { spec: { claimRef: { uid: null, resourceVersion: null } } },
  );
  return true;
}

export async function retainVolume(api: Api, name: string, signal: AbortSignal): Promise<void> {
  const spec = { persistentVolumeReclaimPolicy: "Retain" };
  await patchObject(api, PersistentVolumes, { name, signal }, { spec });
}

/** Deletes a claim that has a hold. @param retains its volume stays, whatever its reclaim policy is */
export async function dropClaim(
  { api, report, signal }: VolumeAccess,
  claim: Claim,
  retains: boolean,
): Promise<void> {
  const name = retains ? (await find(api, Claims, { ...claim, signal }))?.spec.volumeName : undefined;
  if (name !== undefined) await retainVolume(api, name, signal);
  await patchObject(
    api,
    Claims,
    { ...claim, signal },
    { metadata: { annotations: { [DELETABLE_ANNOTATION]: "true" } } },
  );
  if (name !== undefined)
    report({
      type: "warning",
      message: `${formatClaim(claim)} gets a new volume. Its former PersistentVolume ${name} is kept until you delete it`,
    });
  await deleteClaim(api, claim, signal);
}
