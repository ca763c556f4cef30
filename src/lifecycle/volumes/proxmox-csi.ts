import { z } from "zod";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { readResource, changeIfExists } from "../../kubernetes/read-resource.ts";
import { PROXMOX_DRIVER } from "../../volumes/foreign.ts";

const attachmentsShape = z.object({
  items: z.array(
    z.object({ metadata: z.object({ name: z.string() }), spec: z.object({ attacher: z.string() }) }),
  ),
});

/** A restored etcd lists disks as attached that no longer are. Without these objects, Kubernetes attaches them again. */
export async function deleteCsiAttachments(api: KubernetesApi, signal: AbortSignal): Promise<void> {
  const path = "/apis/storage.k8s.io/v1/volumeattachments";
  const { items } = await readResource(api, { path, shape: attachmentsShape, signal });
  for (const { metadata } of items.filter(({ spec }) => spec.attacher === PROXMOX_DRIVER)) {
    await changeIfExists(api, { method: "DELETE", path: `${path}/${metadata.name}`, signal });
  }
}
