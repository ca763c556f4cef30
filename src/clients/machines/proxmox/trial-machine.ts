import { z } from "zod";
import { ignoreFailure, isFailure } from "../../../support/errors/failure.ts";
import { type Report, runStep } from "../../../support/journal/step.ts";
import { CARD_SLOT, DISK_SLOT } from "../../../spec/adopted-vm.ts";
import { dropAdoption } from "../../../spec/adoption.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { vmId } from "../../../spec/identity.ts";
import { specifyNodeHolder } from "./adopted-disks/inventory.ts";
import { listDiskSlots } from "./disk-settings.ts";
import { planOptions } from "./inheritance/new-options.ts";
import { defineFurtherOptions, listStatedTags } from "./machine-settings.ts";
import { readOptionAccess } from "./option-faults.ts";
import { joinTags } from "./ownership.ts";
import { ownershipTag, TRIAL_TAG } from "../../../formats/proxmox/tags.ts";
import { assertNoFaults } from "./preflight.ts";
import { holdsAny } from "./privileges.ts";
import type { MachineOptions, ProxmoxQuery } from "./proxmox-client.ts";
import { isRefusal } from "./proxmox-failure.ts";
import { checkTags, listOwnTags, type Succession } from "./successor-faults.ts";
import { EFI_DISK, listCards, TPM_DISK } from "./virtual-machine.ts";
import { preflightError } from "../preflight-error.ts";

/*
 * No list of what Proxmox may refuse is complete, so castle creates a trial VM before it deletes a machine. That VM never
 * starts, and has no disks, no MAC address of a node, and no tag that would make it one of the cluster's. The preflight
 * covers what it cannot show: storage, volumes and privileges for the node's own ID, and the devices of the host.
 */

const ID_OFFSET = 8_000_000;
const ID_COUNT = 20;
/** With these, a trial VM that a kill leaves behind would start with its host, or could not be deleted or recognized. */
const OMITTED = /^(onboot|autostart|protection|description)$/;

function listTrialIds({ name }: Castle): readonly number[] {
  const first = vmId(name, { role: "controlplane", index: 0 }) + ID_OFFSET;
  return Array.from({ length: ID_COUNT }, (_, index) => first + index);
}

/** A clone has the same notes, but another ID. */
function formatNotes({ name }: Castle, vmid: number): string {
  return `VM ${vmid} is a trial for the castle ${name}. If it stays, castle up deletes it.`;
}

/** @see MachineManager.tryCreation */
export async function tryCreation(
  query: ProxmoxQuery,
  succession: Succession,
  report: Report,
): Promise<void> {
  const { connection, client, signal } = query;
  await removeTrialMachines(query);
  const [vmid, hosts] = await Promise.all([chooseId(query), client.hosts(signal)]);
  const path = connection.pool === undefined ? `/vms/${vmid}` : `/pool/${connection.pool}`;
  if (vmid === undefined || !holdsAny(await client.permissions(signal), path, ["VM.Allocate"])) {
    const reason =
      vmid === undefined
        ? "the IDs for a trial VM are in use"
        : "the API token may create only VMs with certain IDs";
    const message = `It is unknown whether Proxmox accepts new machines, because ${reason}`;
    return report({ type: "warning", message });
  }
  for (const node of succession.created.filter(({ host }) => hosts.get(host) === "online")) {
    const step = { id: `trial-${node.name}`, title: `${node.name}: a new machine can be created` };
    await runStep(report, step, async () => {
      try {
        await tryNode(query, node, vmid, succession);
      } catch (error) {
        if (!isFailure(error) || !["infra/api-failed", "infra/permission-denied"].includes(error.code))
          throw error;
        const message = `Proxmox refused the trial of a new machine for ${node.name}: ${error.message}`;
        throw preflightError([{ message, hint: error.hint ?? "correct that in castle.yaml or in Proxmox" }]);
      } finally {
        await removeTrialMachines(query);
      }
      return { detail: `tried as VM ${vmid} on ${node.host}` };
    });
  }
}

/** Writes what a new machine cannot do without. A further option of an adopted machine only causes a warning if it is refused. */
async function tryNode(
  query: ProxmoxQuery,
  node: CastleNode,
  vmid: number,
  succession: Succession,
): Promise<void> {
  const { castle, connection, client, signal } = query;
  const planned = Object.entries(planOptions({ ...query, node: dropAdoption(castle, node) })).filter(
    ([key]) =>
      ![DISK_SLOT, CARD_SLOT, OMITTED].some((other) => other.test(key)) &&
      ![EFI_DISK, TPM_DISK].includes(key),
  );
  // An SDN zone would release the address of the node's own MAC address when the trial VM is deleted.
  const cards = listCards(castle, node, connection).map(({ bridge, vlan, mtu }, index): [string, string] => [
    `net${index}`,
    `virtio,bridge=${bridge}${vlan ? `,tag=${vlan}` : ""}${mtu ? `,mtu=${mtu}` : ""}`,
  ]);
  const form = {
    ...Object.fromEntries([...planned, ...cards]),
    vmid: String(vmid),
    name: `${castle.name}.trial`,
    description: formatNotes(castle, vmid),
    nameserver: castle.network.dns.join(" "),
    ...(connection.pool !== undefined && { pool: connection.pool }),
  };
  await client.changeHost(node.host, "qemu", { method: "POST", form, signal });

  const machine = { host: node.host, vmid };
  const write = (options: MachineOptions) =>
    client.changeMachine(machine, { action: "config", form: options }, signal);
  const further = defineFurtherOptions(node, await client.options(machine, "next", signal));
  for (const setting of further.filter(({ key }) => !OMITTED.test(key))) {
    const present = (await client.options(machine, "next", signal))[setting.key] ?? "";
    for (const request of setting.write(present)) await write(request.form);
  }

  // The refusal of a tag that nobody uses shows that tags are limited, even to a token without Sys.Audit.
  const access = await readOptionAccess(client, connection, signal);
  await write({ tags: TRIAL_TAG }).catch((error: unknown) => {
    if (!isRefusal(error)) throw error;
    assertNoFaults(checkTags(query, access, succession, true));
  });
  const identifying = new Set([ownershipTag(castle.name), specifyNodeHolder(castle, node).tag]);
  const tags = [...listOwnTags(query, node), ...listStatedTags(node)];
  await write({ tags: joinTags(tags.filter((tag) => !identifying.has(tag))) });
}

/**
 * Proxmox would refuse to delete a VM whose ID is in high availability or replication, and deletes the permissions on
 * its ID. A backup job that lists the ID stays as it is, and so do volumes that have it.
 */
async function chooseId({ castle, client, signal }: ProxmoxQuery): Promise<number | undefined> {
  const Rows = z.array(z.object({ sid: z.string().optional(), guest: z.coerce.number().optional() }));
  const [permissions, ...jobs] = await Promise.all([
    client.permissions(signal),
    client.get("cluster/ha/resources", Rows, signal).catch(ignoreFailure),
    client.get("cluster/replication", Rows, signal).catch(ignoreFailure),
  ]);
  for (const vmid of listTrialIds(castle)) {
    const isInJob = jobs.flat().some((row) => row?.guest === vmid || row?.sid === `vm:${vmid}`);
    const isReserved =
      isInJob || `/vms/${vmid}` in permissions || castle.nodes.some((node) => node.vmid === vmid);
    if (!isReserved && (await client.isIdFree(vmid, signal))) return vmid;
  }
  return undefined;
}

/** Also those of an interrupted run, unless someone has since started one, or given it a disk. */
export async function removeTrialMachines({ castle, client, signal }: ProxmoxQuery): Promise<void> {
  const ids = listTrialIds(castle);
  for (const machine of (await client.machines(signal)).filter(({ vmid }) => ids.includes(vmid))) {
    const { host, vmid } = machine;
    if ((await client.hosts(signal)).get(host) !== "online") continue;
    const options = await client.options(machine, "next", signal);
    if (options["description"]?.trim() !== formatNotes(castle, vmid)) continue;
    const isUsed = listDiskSlots(options).length > 0 || ["lock", "unused0"].some((key) => key in options);
    if (isUsed || options["protection"] === "1" || (await client.status(host, vmid, signal)) !== "stopped")
      continue;
    await client.changeHost(host, `qemu/${vmid}`, { method: "DELETE", signal });
  }
}
