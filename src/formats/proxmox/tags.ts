import type { CastleNode } from "../../spec/castle.ts";

/* The tags of VMs. They record which machines belong to a cluster, and what is unfinished on them. */

/** The tag that marks a machine as part of a cluster. castle never changes or deletes a machine without it. */
export function ownershipTag(castle: string): string {
  return `castle-${castle}`;
}

/** Marks a machine that castle did not create. */
export const ADOPTED_TAG = "castle.adopted";

/** Marks a machine that castle created with the settings of an adopted one. */
export const INHERITED_TAG = "castle.inherited";

/** Sorted, because Proxmox sorts them and Terraform would see a difference otherwise. */
export function machineTags(castle: string, node: CastleNode): readonly string[] {
  return ["castle", ownershipTag(castle), node.role, ...(node.adopted ? [INHERITED_TAG] : [])].sort();
}

export const MAINTENANCE_TAG = "castle.maintenance";
/** The machine started with its host before the maintenance. */
export const ONBOOT_TAG = "castle.onboot";
/** Followed by the host in maintenance, because high availability moves even a stopped machine off a host that is down. */
export const HOST_TAG = `${MAINTENANCE_TAG}.`;

export function formatHostTag(host: string): string {
  return `${HOST_TAG}${host.toLowerCase()}`;
}

/** On a new machine until it has the options of the old one. */
export const UNSHAPED_TAG = "castle.unshaped";
/** On a new machine until it has the memberships of the old one. */
export const JOINING_TAG = "castle.joining";
/** Followed by a kind, as in castle.pending.backup: the machine lacks memberships of that kind that its record has. */
export const PENDING_TAG = "castle.pending.";

/** Followed by the slots of adopted disks in the order of `disks`, as in castle.disks.virtio1.scsi2. */
export const SLOTS_TAG = "castle.disks.";

/** @param device its MAC, or its ID on the host, as in castle.net1.bc2411000001 */
export function nameDeviceTag(slot: string, device: string): string {
  return `castle.${slot}.${device.replaceAll(":", "").toLowerCase()}`;
}

/** Matches the tags of `nameDeviceTag`, and captures the slot. */
export const DEVICE_TAG = /^castle\.((?:net|hostpci|usb)\d+)\./;

/** On the machine that shows whether a successor can be created. */
export const TRIAL_TAG = "castle.trial";

/** Makes a lab run the machine in QEMU. It is set only when the machine is created. */
export const QEMU_TAG = "castle.qemu";
