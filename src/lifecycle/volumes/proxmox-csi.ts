import { z } from "zod";
import { ownershipTag } from "../../machines/proxmox/ownership.ts";
import { withProxmox } from "../../machines/proxmox/proxmox-client.ts";
import { runStep } from "../../journal/step.ts";
import type { KubernetesApi } from "../../kubernetes/api.ts";
import { readResource, changeIfExists } from "../../kubernetes/read-resource.ts";
import { PROXMOX_DRIVER } from "../../volumes/foreign.ts";
import type { CastleRun } from "../castle-run.ts";

/** proxmox-csi-plugin attaches each disk with a WWN that starts with "PVC-ID" in hexadecimal. */
const CSI_DISK = /,wwn=0x5056432d4944/i;

/**
 * Detaches the plugin's disks from wiped nodes; their data stays. The next cluster would not know of these attachments,
 * and the plugin would attach the same disk to a second machine.
 */
export function detachCsiDisks(
  run: Pick<CastleRun, "castle" | "infrastructure" | "report" | "signal">,
): Promise<void> {
  const { castle, infrastructure, report, signal } = run;
  return withProxmox(infrastructure.proxmox, async (client) => {
    for (const machine of await client.machines(signal)) {
      const { name, tags, vmid } = machine;
      if (!tags.includes(ownershipTag(castle.name)) || !castle.nodes.some((node) => node.vmid === vmid))
        continue;
      const options = Object.entries(await client.options(machine, "current", signal));
      const keys = options.flatMap(([key, value]) =>
        /^scsi[1-9]/.test(key) && CSI_DISK.test(value) ? key : [],
      );
      if (keys.length === 0) continue;
      await runStep(
        report,
        { id: `detach-csi-${name}`, title: `CSI disks detached from ${name}` },
        async () => {
          await client.changeMachine(machine, { action: "config", form: { delete: keys.join(",") } }, signal);
          return { detail: keys.join(", ") };
        },
      );
    }
  });
}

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
