import type { KubernetesApi } from "../../kubernetes/api.ts";
import { objectPath } from "../../kubernetes/model/kind.ts";
import { list } from "../../kubernetes/model/read.ts";
import { VolumeAttachments } from "../../kubernetes/model/storage.ts";
import { changeIfExists } from "../../kubernetes/read-resource.ts";
import { PROXMOX_DRIVER } from "../../volumes/foreign.ts";

/** A restored etcd lists disks as attached that no longer are. Without these objects, Kubernetes attaches them again. */
export async function deleteCsiAttachments(api: KubernetesApi, signal: AbortSignal): Promise<void> {
  const items = await list(api, VolumeAttachments, { signal });
  for (const { metadata } of items.filter(({ spec }) => spec.attacher === PROXMOX_DRIVER)) {
    await changeIfExists(api, { method: "DELETE", path: objectPath(VolumeAttachments, metadata), signal });
  }
}
