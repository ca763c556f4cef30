import { Nodes } from "../../../../clients/kubernetes/model/core.ts";
import { type Api, get } from "../../../../clients/kubernetes/model/read.ts";
import {
  type PersistentVolumeClaim,
  PersistentVolumeClaims,
} from "../../../../clients/kubernetes/model/storage.ts";
import { patchObject } from "../../../../clients/kubernetes/model/write.ts";
import { sha256 } from "../../../../support/sha256.ts";
import type { Mounted } from "./mounts.ts";

/**
 * On a claim that castle has found with data, or has restored: "DISK" or "DISK SNAPSHOT". A claim outlives its data, for
 * example when its node is replaced, so the snapshot counts only for that disk.
 */
const CHECKED = "castle.dev/checked";
/** The annotation of 0.5.0 for a restored claim. */
const RESTORED = "castle.dev/restored";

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
  const annotations = { [CHECKED]: `${await identifyData(api, mounted, signal)} ${snapshot ?? ""}`.trim() };
  await patchObject(api, PersistentVolumeClaims, { ...mounted.claim, signal }, { metadata: { annotations } });
}

export function isChecked({ metadata: { annotations } }: PersistentVolumeClaim): boolean {
  return CHECKED in annotations || RESTORED in annotations;
}

function readMark({ metadata }: PersistentVolumeClaim) {
  const [disk, snapshot] = (metadata.annotations[CHECKED] ?? "").split(" ");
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
