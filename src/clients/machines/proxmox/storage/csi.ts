import { type Report, runStep } from "../../../../support/journal/step.ts";
import { ownershipTag } from "../../../../formats/proxmox/tags.ts";
import type { MachineOptions, ProxmoxQuery } from "../proxmox-client.ts";

/** proxmox-csi-plugin attaches each disk with a WWN that starts with "PVC-ID" in hexadecimal. */
const CSI_DISK = /,wwn=0x5056432d4944/i;

export function listCsiSlots(options: MachineOptions): readonly string[] {
  return Object.keys(options).filter((key) => /^scsi[1-9]/.test(key) && CSI_DISK.test(options[key] ?? ""));
}

/**
 * Detaches the plugin's disks from wiped nodes; their data stays. The next cluster would not know of these attachments,
 * and the plugin would attach the same disk to a second machine.
 */
export async function detachCsiDisks(
  { castle, client, signal }: ProxmoxQuery,
  report: Report,
): Promise<void> {
  for (const machine of await client.machines(signal)) {
    const { name, tags, vmid } = machine;
    if (!tags.includes(ownershipTag(castle.name)) || !castle.nodes.some((node) => node.vmid === vmid))
      continue;
    const keys = listCsiSlots(await client.options(machine, "current", signal));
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
}
