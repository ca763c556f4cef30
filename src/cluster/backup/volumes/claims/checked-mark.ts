import { Nodes } from "../../../../clients/kubernetes/model/core.ts";
import { type Api, get } from "../../../../clients/kubernetes/model/read.ts";
import {
  type PersistentVolumeClaim,
  PersistentVolumeClaims,
} from "../../../../clients/kubernetes/model/storage.ts";
import { patchObject } from "../../../../clients/kubernetes/model/write.ts";
import { sha256 } from "../../../../support/sha256.ts";
import { CHECKED_ANNOTATION, FORMER_RESTORED_ANNOTATION } from "../../../../formats/kubernetes-keys.ts";
import type { Mounted } from "./mounts.ts";

/**
 * Returns an ID of the storage behind a volume. It changes if the claim may have started empty, as on a replaced node,
 * so that retention keeps the last snapshot from before.
 */
export async function identifyData(
  api: Api,
  { volume, mountPoint, node }: Mounted,
  signal: AbortSignal,
): Promise<string> {
  const { metadata, spec } = volume;
  const machine = mountPoint && (await get(api, Nodes, { name: node, signal })).status.nodeInfo.machineID;
  return sha256(JSON.stringify([metadata.name, spec.csi?.volumeHandle, spec.nfs, mountPoint, machine])).slice(
    0,
    32,
  );
}

/** @param snapshot the one that was restored to the volume, if any */
export async function markChecked(
  api: Api,
  mounted: Mounted,
  snapshot: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  const annotations = {
    [CHECKED_ANNOTATION]: `${await identifyData(api, mounted, signal)} ${snapshot ?? ""}`.trim(),
  };
  await patchObject(api, PersistentVolumeClaims, { ...mounted.claim, signal }, { metadata: { annotations } });
}

export function isChecked({ metadata: { annotations } }: PersistentVolumeClaim): boolean {
  return CHECKED_ANNOTATION in annotations || FORMER_RESTORED_ANNOTATION in annotations;
}

function readMark({ metadata }: PersistentVolumeClaim) {
  const [disk, snapshot] = (metadata.annotations[CHECKED_ANNOTATION] ?? "").split(" ");
  return { disk, snapshot };
}

/** On any disk, so the claim may have lost that data since. */
export function wasRestoredFrom(claim: PersistentVolumeClaim, snapshot: string): boolean {
  return readMark(claim).snapshot === snapshot;
}

/** The snapshot that castle has restored to the claim on this disk. */
export function findRestoredSnapshot(claim: PersistentVolumeClaim, disk: string): string | undefined {
  const mark = readMark(claim);
  return mark.disk === disk ? mark.snapshot : undefined;
}
