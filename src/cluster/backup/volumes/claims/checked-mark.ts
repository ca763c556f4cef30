import { Nodes } from "../../../../clients/kubernetes/model/core.ts";
import { type Api, find, get } from "../../../../clients/kubernetes/model/read.ts";
import {
  type PersistentVolumeClaim,
  PersistentVolumeClaims,
} from "../../../../clients/kubernetes/model/storage.ts";
import { patchObject } from "../../../../clients/kubernetes/model/write.ts";
import { sha256 } from "../../../../support/sha256.ts";
import { formatCheckedMark, parseCheckedMark } from "../../../../formats/cluster/checked-mark.ts";
import type { KubernetesApi } from "../../../../clients/kubernetes/api.ts";
import type { HeldVolume } from "../../../../formats/backup/contents.ts";
import { STORAGE_CLASS } from "../../../../manifests/platform/storage/layout.ts";
import { markFilled } from "../backup-lock.ts";
import { type Mounted, runOnVolume } from "./mounts.ts";

/**
 * Returns an ID of the storage behind a volume. It changes if the claim may have started empty, as on a replaced node.
 * It identifies a volume whose file system does not say when its files were created.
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

/**
 * Notes that castle has found the claim with data, or is about to put this snapshot in place. The next backup then does not
 * report the new files as a loss.
 */
export async function markChecked(
  api: KubernetesApi,
  mounted: Mounted,
  snapshot: string | undefined,
  signal: AbortSignal,
): Promise<void> {
  const [disk, key] = [await identifyData(api, mounted, signal), { ...mounted.claim, signal }];
  const earlier = parseCheckedMark(
    (await find(api, PersistentVolumeClaims, key))?.metadata.annotations ?? {},
  );
  if (snapshot === undefined && earlier?.disk === disk) return;
  // A backup reads such a claim as a folder of its disk.
  if (snapshot !== undefined && mounted.volume.spec.storageClassName === STORAGE_CLASS)
    await markFilled(api, mounted, signal);
  const filledAt =
    snapshot === undefined ? undefined : Number(await runOnVolume({ api, signal }, mounted, "date +%s"));
  const annotations = formatCheckedMark({ disk, snapshot, filledAt });
  await patchObject(api, PersistentVolumeClaims, key, { metadata: { annotations } });
}

export function isChecked({ metadata: { annotations } }: PersistentVolumeClaim): boolean {
  return parseCheckedMark(annotations) !== undefined;
}

/** On any disk, so the claim may have lost that data since. */
export function wasRestoredFrom(claim: PersistentVolumeClaim, snapshot: string): boolean {
  return parseCheckedMark(claim.metadata.annotations)?.snapshot === snapshot;
}

/** What a backup records about the claim of a volume that it has read from this disk. */
export function describeClaim(
  { metadata }: PersistentVolumeClaim,
  disk: string,
): Pick<HeldVolume, "claimUid" | "restoredFrom" | "filledAt"> {
  const mark = parseCheckedMark(metadata.annotations);
  const { snapshot, filledAt } = mark?.disk === disk ? mark : {};
  return { claimUid: metadata.uid || undefined, restoredFrom: snapshot, filledAt };
}
