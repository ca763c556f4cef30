import type { Report } from "../../../../support/journal/step.ts";
import { DISK_SLOT } from "../../../../spec/adopted-vm.ts";
import type { CastleNode } from "../../../../spec/castle.ts";
import { dropStaleTags, formatDeviceTag } from "../device-settings.ts";
import { setSlotsTag } from "../disk-settings.ts";
import { readOwnMachine } from "../machine-changes.ts";
import { joinTags } from "../ownership.ts";
import type { MachineOptions, ProxmoxQuery } from "../proxmox-client.ts";
import { isRefusal } from "../proxmox-failure.ts";
import { EFI_DISK, TPM_DISK } from "../virtual-machine.ts";
import { placeCards, placeDisks } from "./layout.ts";
import { UNSHAPED_TAG } from "../../../../formats/proxmox/tags.ts";
import { planOptions } from "./new-options.ts";
import { joinParts, splitOption } from "./options.ts";

const DEVICE = /^(net|hostpci|usb)\d+$/;

/** Gives the machines that Terraform has created, in this run or an interrupted one, the options that they inherit. */
export async function shapeNewMachines(query: ProxmoxQuery, report: Report): Promise<void> {
  const nodes = query.castle.nodes.filter(({ adopted }) => adopted?.isSuccessor);
  if (nodes.length === 0) return;
  const machines = await query.client.machines(query.signal);
  for (const node of nodes)
    if (machines.some(({ vmid, tags }) => vmid === node.vmid && tags.includes(UNSHAPED_TAG)))
      await shapeMachine(query, node, report);
}

async function shapeMachine(query: ProxmoxQuery, node: CastleNode, report: Report): Promise<void> {
  const { client, signal } = query;
  const machine = await readOwnMachine(client, { ...query, node }, signal);
  const { next } = machine;
  const wanted = planOptions({ ...query, node });
  const write = (form: MachineOptions) => client.changeMachine(machine, { action: "config", form }, signal);
  const inherit = (form: MachineOptions) =>
    write(form).then(
      () => true,
      (error: unknown) => {
        if (!isRefusal(error)) throw error;
        const keys = Object.keys(form)
          .filter((key) => key !== "delete")
          .join(", ");
        const hint = `to set it, run qm set ${machine.vmid} on ${machine.host}`;
        report({
          type: "warning",
          message: `${node.name} did not inherit the option ${keys}: ${error.message}`,
          hint,
        });
        return false;
      },
    );
  const cards = placeCards(node);
  const devices = Object.entries(wanted).filter(
    ([key, value]) => cards.includes(key) || (DEVICE.test(key) && value.includes("mapping=")),
  );
  const address = cards[0].replace("net", "ipconfig");
  const placed = { ...Object.fromEntries(devices), [address]: wanted[address] ?? "" };
  // Terraform numbers devices without gaps. They move in one request, so that no two cards have the same address.
  const removed = Object.keys(next).filter(
    (key) => (DEVICE.test(key) || /^(ipconfig0|balloon)$/.test(key)) && !(key in placed),
  );
  const isPlaced = await inherit({ ...placed, ...(removed.length > 0 && { delete: removed.join() }) });
  for (const [key, planned] of Object.entries(wanted)) {
    // The slot of a further card may still have one of Terraform's.
    if (!isPlaced && removed.includes(key)) continue;
    const present = removed.includes(key) ? undefined : next[key];
    const value = key in placed ? present : fitToVolume(key, planned, present);
    if (value !== undefined && value !== present) await inherit({ [key]: value });
  }
  const marks = devices
    .filter(([key]) => key !== cards[0])
    .map(([key, value]) => formatDeviceTag(key, value));
  const all = joinTags([...machine.tags.filter((tag) => tag !== UNSHAPED_TAG), ...marks]);
  const tags = dropStaleTags({ ...(isPlaced ? wanted : next), tags: all });
  // Disks that a holder has bring this tag with them.
  const data = placeDisks(node)
    .slice(1)
    .filter((slot) => slot in next);
  await write({ tags: data.length === 0 ? joinTags(tags) : setSlotsTag(tags, data) });
}

/** A disk that exists keeps its volume, and only a TPM is added. */
function fitToVolume(key: string, planned: string, present: string | undefined): string | undefined {
  if (key === EFI_DISK || key === TPM_DISK) return present ?? planned;
  if (!DISK_SLOT.test(key)) return planned;
  const volume = [...splitOption(key, present)].filter(([part]) => part === "file" || part === "size");
  return present && joinParts(key, [...splitOption(key, planned), ...volume]);
}
