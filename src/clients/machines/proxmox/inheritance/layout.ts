import { CARD_SLOT, listSlots } from "../../../../spec/adopted-vm.ts";
import type { CastleNode } from "../../../../spec/castle.ts";
import { known } from "../../../../spec/known.ts";
import { parseParts } from "../option-parts.ts";

/** A node whose machine is about to be created. */
export type NewNode = CastleNode & {
  readonly awaitsDisks?: boolean;
  readonly awaitsMemberships?: boolean;
  /** It gets one for each kind of its memberships that cannot be restored. */
  readonly pendingTags?: readonly string[];
};

/** The slots of a new machine's system disk and `disks`. */
export function placeDisks(node: CastleNode): readonly [string, ...string[]] {
  return place(listSlots(node, "disks"), "scsi", node.disks.length, []);
}

/** The slots of a new machine's first card and `nics`. */
export function placeCards(node: CastleNode): readonly [string, ...string[]] {
  const vm = node.adopted?.vm ?? {};
  const taken = Object.keys(vm).filter((key) => vm[key]?.includes("macaddr="));
  return place(listSlots(node, "cards"), "net", node.nics.length, taken);
}

export function placeCloudInit(node: CastleNode): string {
  return ["ide2", "ide0", "ide1", "ide3"].find((slot) => !listSlots(node, "disks").includes(slot)) ?? "sata5";
}

function place(
  stated: readonly string[],
  bus: string,
  further: number,
  taken: readonly string[],
): readonly [string, ...string[]] {
  const all = Array.from({ length: 32 }, (_, index) => `${bus}${index}`);
  const [first, ...others] = new Set([...stated, ...all.filter((slot) => !taken.includes(slot))]);
  return [known(first), ...others.slice(0, further)];
}

/** The parts that the key `vm` has for an option. */
export function readShape({ adopted }: CastleNode, key: string): Map<string, string> {
  return parseParts(adopted?.vm?.[key] ?? "");
}

export interface OtherCard {
  readonly slot: string;
  readonly mac: string;
  readonly bridge: string;
  readonly vlan: number | undefined;
}

/** The inherited cards that are not in `nics`. */
export function listOtherCards(node: CastleNode): readonly OtherCard[] {
  return Object.keys(node.adopted?.vm ?? {}).flatMap((slot) => {
    const { macaddr: mac, bridge = "", tag } = Object.fromEntries(readShape(node, slot));
    if (!CARD_SLOT.test(slot) || mac === undefined || placeCards(node).includes(slot)) return [];
    return { slot, mac, bridge, vlan: Number(tag) || undefined };
  });
}
