/* PersistentVolumes that remain as objects after castle has wiped their node, and their driver has confirmed that they are gone. */
import type { Api } from "../../clients/kubernetes/model/read.ts";
import { PersistentVolumes } from "../../clients/kubernetes/model/storage.ts";
import { patchObject } from "../../clients/kubernetes/model/write.ts";
import { WIPED_ANNOTATION } from "../../formats/kubernetes-keys.ts";
import type { VolumeObject } from "../../formats/secrets/external-volumes.ts";

export async function markWiped(
  api: Api,
  { metadata, spec }: VolumeObject,
  signal: AbortSignal,
): Promise<void> {
  const annotations = { [WIPED_ANNOTATION]: spec.claimRef?.uid };
  await patchObject(api, PersistentVolumes, { name: metadata.name, signal }, { metadata: { annotations } });
}

export function isWiped({ metadata, spec, status }: VolumeObject): boolean {
  const claim = metadata.annotations?.[WIPED_ANNOTATION];
  return status?.phase === "Released" && claim !== undefined && claim === spec.claimRef?.uid;
}
