import { mapValues } from "es-toolkit";
import type { CastleNode } from "./castle.ts";
import { isMapping } from "./config-tree.ts";
import { formatOption, proxmoxOptions } from "./proxmox-options.ts";

/**
 * The key `vm` in `adopted`: Proxmox options for a new machine, without what other keys set. `disks` has the slots of the
 * system disk and of the node's `disks`, and `cards` those of its first card and of its `nics`, separated by commas.
 */
export type VmShape = Readonly<Record<string, string>>;

export const DISK_SLOT = /^(ide[0-3]|sata[0-5]|scsi([12]?\d|30)|virtio(\d|1[0-5]))$/;
export const CARD_SLOT = /^net([12]?\d|3[01])$/;

export const vmShape = proxmoxOptions
  .refine(({ disks = [] }) => isSlotList(disks, DISK_SLOT), {
    path: ["disks"],
    error: "a list of different slots, such as [virtio0, scsi1]",
  })
  .refine(({ cards = [] }) => isSlotList(cards, CARD_SLOT), {
    path: ["cards"],
    error: "a list of different slots, such as [net1, net0]",
  });

function isSlotList(list: unknown, slot: RegExp): boolean {
  return (
    Array.isArray(list) && new Set(list).size === list.length && list.every((one) => slot.test(String(one)))
  );
}

export function resolveVmShape(stated: Readonly<Record<string, unknown>>): VmShape {
  return mapValues(stated, format);
}

function format(value: unknown): string {
  if (!isMapping(value)) return formatOption(value);
  return Object.entries(value)
    .map(([part, one]) => `${part}=${format(one)}`)
    .join();
}

export function listSlots(
  { adopted }: Pick<CastleNode, "adopted">,
  key: "disks" | "cards",
): readonly string[] {
  return adopted?.vm?.[key]?.match(/[^,]+/g) ?? [];
}
