import type { Castle } from "../../spec/castle.ts";
import { getList } from "../../spec/config-tree.ts";
import { isForeignArg, isPrivateArg, KERNEL_LINK_NAMES } from "../../spec/kernel-args.ts";
import { listUserPatches } from "../../spec/patch-translation.ts";
import type { AdoptedNode } from "../../spec/successor.ts";
import { buildMetaNetwork, describeAddressLink } from "./meta-network.ts";

/** The parts of a schematic that neither identify nor configure a node. */
const NEUTRAL_PART = /^(bootloader|diskImage|secureboot|overlay)$/;
/** The parts that have no effect on an installer. */
const DISK_PART = /^(bootloader|diskImage|secureboot|meta)$/;

export interface InheritedImage {
  /** The pinned schematic, if upgrades keep it. */
  readonly schematic: string | undefined;
  readonly installer: string | undefined;
  /** The public factory has the pinned schematic, and a machine that boots it waits for its configuration. */
  readonly isBootable: boolean;
  /** The installer may have more than the extensions and `kernelArgs`. */
  readonly hasMore: boolean;
  readonly platform: "metal" | "nocloud";
  readonly kernelArgs: readonly string[];
  readonly meta: string | undefined;
}

/** What a new machine takes from the image of an adopted one. */
export function inheritImage(castle: Castle, node: AdoptedNode): InheritedImage {
  const { kernelArgs: recorded } = node.adopted;
  const link = describeAddressLink(castle, node);
  const platform = selectPlatform(node, link.kind);
  const own = joinArgs(recorded ?? [], listExtraArgs(castle, node))
    .filter((one) => !isPrivateArg(one) && !isForeignArg(one, node))
    .filter((one) => !one.startsWith("talos.platform=") || one.endsWith(`=${platform}`));
  const naming = keepLinkNames(node, platform, own, link.name);
  const kernelArgs = joinArgs([...own, ...naming], castle.talos.kernelArgs);
  const card = hasKernelLinkNames(platform, kernelArgs) ? "eth0" : undefined;
  return {
    platform,
    kernelArgs,
    meta: platform === "metal" && !node.metal ? buildMetaNetwork(castle, node, card) : undefined,
    ...inheritInstaller(node, platform, kernelArgs, naming.length > 0 && platform !== node.adopted.platform),
  };
}

/** @param renamesLinks the old installer would give the links of the new platform other names */
function inheritInstaller(
  node: AdoptedNode,
  platform: string,
  kernelArgs: readonly string[],
  renamesLinks: boolean,
) {
  const { schematic, installer, like, unlisted = [], kernelArgs: recorded = [] } = node.adopted;
  const isUnknown = schematic !== undefined && node.adopted.kernelArgs === undefined;
  const isNeutral = unlisted.every((part) => NEUTRAL_PART.test(part));
  const hasForeign = recorded.some((one) => isForeignArg(one, node));
  const mayIdentify = like !== undefined && (isUnknown || !isNeutral);
  const mayShare = ![renamesLinks, hasForeign, mayIdentify].includes(true);
  const isSame = kernelArgs.join(" ") === recorded.join(" ");
  const hasMore = isUnknown || !unlisted.every((part) => DISK_PART.test(part));
  // An added node may have other extensions than the pinned schematic.
  const isPreferred = isSame && (like === undefined || unlisted.length > 0);
  // That of a board may have an overlay, without which it does not boot.
  const isIndispensable = isUnknown && node.metal !== undefined;
  return {
    schematic: mayShare && (isPreferred || hasMore) ? schematic : undefined,
    installer: mayShare
      ? installer?.replace(/\/\w+(?=-installer[-\w]*\/[0-9a-f]{64}$)/, `/${platform}`)
      : undefined,
    isBootable: (isSame || isIndispensable) && isNeutral && installer === undefined,
    hasMore: mayShare && (hasMore || installer !== undefined),
  };
}

/** Repeats within a list stay, because they can have a meaning, as with hugepages. */
export function joinArgs(first: readonly string[], second: readonly string[]): readonly string[] {
  return [...first, ...second.filter((argument) => !first.includes(argument))];
}

function selectPlatform(node: AdoptedNode, linkKind: string): "metal" | "nocloud" {
  const { platform } = node.adopted;
  if (node.metal !== undefined || platform === "metal") return "metal";
  // cloud-init would leave the address on the card below the link.
  return platform !== "container" && linkKind !== "card" ? "metal" : "nocloud";
}

/** If the entry records no arguments, those in the configuration count where GRUB certainly boots the node. */
function listExtraArgs(castle: Castle, node: AdoptedNode): readonly string[] {
  const { kernelArgs, extraKernelArgs, platform } = node.adopted;
  const usesGrub = node.firmware !== "uefi" && node.metal === undefined && platform !== "container";
  if ((extraKernelArgs ?? kernelArgs) !== undefined || !usesGrub) return extraKernelArgs ?? [];
  return listUserPatches(castle, node)
    .filter(({ encrypted }) => !encrypted)
    .flatMap(({ content }) => getList(content, "machine.install.extraKernelArgs").map(String));
}

/** The arguments that a new machine needs besides `own` to name its links as the old one did. */
function keepLinkNames(
  { adopted, metal }: AdoptedNode,
  platform: string,
  own: readonly string[],
  link = "",
): readonly string[] {
  // A board names its card eth0 without any argument.
  if (metal !== undefined && (adopted.platform === "metal" || adopted.like !== undefined)) return [];
  const had = /^(eth\d|en[ospx])/.test(link)
    ? link.startsWith("eth")
    : hasKernelLinkNames(adopted.platform, own);
  if (had === hasKernelLinkNames(platform, own)) return [];
  return [had ? KERNEL_LINK_NAMES : "-net.ifnames"];
}

function hasKernelLinkNames(platform: string, kernelArgs: readonly string[]): boolean {
  const last = kernelArgs.findLast((argument) => /^-?net\.ifnames\b/.test(argument));
  return last === undefined ? platform !== "metal" : last === KERNEL_LINK_NAMES;
}
