/* PersistentVolumes that remain as objects after castle has wiped their node, and their driver has confirmed that they are gone. */
import type { Api } from "../../clients/kubernetes/model/read.ts";
import { PersistentVolumes } from "../../clients/kubernetes/model/storage.ts";
import { patchObject } from "../../clients/kubernetes/model/write.ts";
import type { VolumeObject } from "./foreign.ts";

/** The UID of the volume's claim at that time. If another claim binds the volume, it may have data again. */
const WIPED = "castle.dev/wiped";

export async function markWiped(
  api: Api,
  { metadata, spec }: VolumeObject,
  signal: AbortSignal,
): Promise<void> {
  const annotations = { [WIPED]: spec.claimRef?.uid };
  await patchObject(api, PersistentVolumes, { name: metadata.name, signal }, { metadata: { annotations } });
}

export function isWiped({ metadata, spec, status }: VolumeObject): boolean {
  const claim = metadata.annotations?.[WIPED];
  return status?.phase === "Released" && claim !== undefined && claim === spec.claimRef?.uid;
}
