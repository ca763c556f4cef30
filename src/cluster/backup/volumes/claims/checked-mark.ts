import { Nodes } from "../../../../clients/kubernetes/model/core.ts";
import { type Api, get } from "../../../../clients/kubernetes/model/read.ts";
import {
  type PersistentVolumeClaim,
  PersistentVolumeClaims,
} from "../../../../clients/kubernetes/model/storage.ts";
import { patchObject } from "../../../../clients/kubernetes/model/write.ts";
import { sha256 } from "../../../../support/sha256.ts";
import { formatCheckedMark, parseCheckedMark } from "../../../../formats/cluster/checked-mark.ts";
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
  const annotations = formatCheckedMark(await identifyData(api, mounted, signal), snapshot);
  await patchObject(api, PersistentVolumeClaims, { ...mounted.claim, signal }, { metadata: { annotations } });
}

export function isChecked({ metadata: { annotations } }: PersistentVolumeClaim): boolean {
  return parseCheckedMark(annotations) !== undefined;
}

/** On any disk, so the claim may have lost that data since. */
export function wasRestoredFrom(claim: PersistentVolumeClaim, snapshot: string): boolean {
  return parseCheckedMark(claim.metadata.annotations)?.snapshot === snapshot;
}

/** The snapshot that castle has restored to the claim on this disk. */
export function findRestoredSnapshot(claim: PersistentVolumeClaim, disk: string): string | undefined {
  const mark = parseCheckedMark(claim.metadata.annotations);
  return mark?.disk === disk ? mark.snapshot : undefined;
}
