import { stringify } from "yaml";
import type { Adoption, Castle, CastleNode } from "../../spec/castle.ts";
import { getArchitecture, type MetalSettings } from "../../spec/metal.ts";
import type { AdoptedNode } from "../../spec/successor.ts";
import { minorOf } from "../../spec/versions.ts";
import { sha256 } from "../../support/sha256.ts";
import { inheritImage, joinArgs } from "./inherited-image.ts";
import { META_NETWORK_KEY } from "./meta-network.ts";
import type { LiveImage } from "./read-image.ts";
import { IMAGE_FORMAT } from "../../formats/proxmox/image-name.ts";

export const TALOS_FACTORY = "https://factory.talos.dev";

/**
 * The factory builds every release with its own imager, whose disk images enroll their secure boot keys. For releases
 * before this one, it may have cached an image that does not, so their schematic asks for the enrollment.
 */
const ENROLLING_MINOR = 14;

/** What only a disk image has, and no installer. */
interface FirstBoot {
  /** The value of the META key with the network. */
  readonly meta?: string | undefined;
  readonly enrollsKeys?: boolean | undefined;
}

export interface Customization extends FirstBoot, Pick<MetalSettings, "overlay"> {
  readonly extensions: readonly string[];
  readonly kernelArgs: readonly string[];
}

export interface BootImage extends Customization {
  readonly platform: "metal" | "nocloud";
  /** The ID of the customization, or the pinned one. */
  readonly schematic: string;
  readonly secureBoot: boolean;
}

type ImageNode =
  | CastleNode
  | (Pick<CastleNode, "extensions" | "secureBoot" | "metal"> & { readonly adopted?: never });

/**
 * The customization of a Talos image in the factory's canonical form. The factory names a schematic by the digest of
 * this very text, so indentation and order matter. Extensions are sorted; kernel arguments keep their order.
 */
export function schematic(
  extensions: readonly string[],
  kernelArgs: readonly string[] = [],
  overlay?: MetalSettings["overlay"],
  { meta, enrollsKeys }: FirstBoot = {},
): string {
  const args = kernelArgs.map((argument) => `        - ${formatScalar(argument)}`).join("");
  const items = [...new Set(extensions)]
    .sort()
    .map((extension) => `            - ${extension}\n`)
    .join("");
  const body =
    (args && `    extraKernelArgs:\n${args}`) +
    (meta ? `    meta:\n        - key: ${META_NETWORK_KEY}\n          value: ${formatScalar(meta)}` : "") +
    (items && `    systemExtensions:\n        officialExtensions:\n${items}`) +
    (enrollsKeys ? "    secureboot:\n        enrollKeys: force\n" : "");
  const board = overlay ? `overlay:\n    image: ${overlay.image}\n    name: ${overlay.name}\n` : "";
  return board + (body === "" ? "customization: {}\n" : `customization:\n${body}`);
}

/** Go's YAML library uses double quotes for words that look like another type, and single quotes for syntax. */
function formatScalar(text: string): string {
  return stringify(text, { version: "1.1", lineWidth: 0, singleQuote: !/^[\w.+-]+$/.test(text) });
}

/** The id that the factory gives the schematic: 64 hexadecimal digits. */
export function schematicId(...customization: Parameters<typeof schematic>): string {
  return sha256(schematic(...customization));
}

export function formatCustomization({
  extensions,
  kernelArgs,
  overlay,
  ...firstBoot
}: Customization): string {
  return schematic(extensions, kernelArgs, overlay, firstBoot);
}

function isAdopted(node: ImageNode): node is AdoptedNode {
  return node.adopted !== undefined;
}

function selectSource(castle: Castle, node: ImageNode): Partial<Adoption> {
  if (!isAdopted(node)) return {};
  return node.adopted.isSuccessor ? inheritImage(castle, node) : node.adopted;
}

export interface InstallerImage {
  readonly platform: string;
  readonly extensions: readonly string[];
  readonly kernelArgs: readonly string[];
  readonly overlay: LiveImage["overlay"];
  readonly schematic: string;
  readonly installer: string | undefined;
}

/** What upgrades install on the node. */
export function describeInstaller(castle: Castle, node: ImageNode): InstallerImage {
  const { extensions, metal, adopted } = node;
  const source = selectSource(castle, node);
  const kernelArgs = joinArgs(source.kernelArgs ?? [], castle.talos.kernelArgs);
  const own = schematicId(extensions, kernelArgs, metal?.overlay);
  // A pinned schematic that the entry describes in full can take further arguments.
  const isExtended = kernelArgs.length > (adopted?.kernelArgs?.length ?? Infinity) && !adopted?.unlisted;
  const id = isExtended ? own : (source.schematic ?? own);
  const isOwn = id === own && source.installer === undefined;
  return {
    platform: source.platform ?? (metal ? "metal" : "nocloud"),
    extensions,
    kernelArgs: isOwn ? kernelArgs : joinArgs(adopted?.kernelArgs ?? [], castle.talos.kernelArgs),
    overlay: metal?.overlay,
    schematic: id,
    installer: source.installer,
  };
}

/** What a new machine for the node boots. */
export function describeImage(castle: Castle, node: ImageNode): BootImage {
  const { extensions, metal, secureBoot = false } = node;
  const inherited = isAdopted(node) ? inheritImage(castle, node) : undefined;
  const {
    kernelArgs = castle.talos.kernelArgs,
    meta,
    platform = metal ? "metal" : "nocloud",
  } = inherited ?? {};
  const enrollsKeys = secureBoot && !metal && minorOf(castle.talos.version) < ENROLLING_MINOR;
  const customization = { extensions, kernelArgs, overlay: metal?.overlay, meta, enrollsKeys };
  const pinned =
    inherited?.isBootable && meta === undefined && !enrollsKeys ? inherited.schematic : undefined;
  return {
    ...customization,
    platform,
    secureBoot,
    schematic: pinned ?? sha256(formatCustomization(customization)),
  };
}

export function nodeSchematicId(castle: Castle, node: ImageNode): string {
  return describeInstaller(castle, node).schematic;
}

/** The ID of the node's installer if `running` is that of a disk image with the same system, and otherwise `running`. */
export function normalizeSchematic(castle: Castle, node: CastleNode, running: string): string {
  const mayLack = isAdopted(node) && inheritImage(castle, node).hasMore;
  return !mayLack && running === describeImage(castle, node).schematic
    ? nodeSchematicId(castle, node)
    : running;
}

/** Changes whenever a node's schematic does. If no node has extensions of its own, it is the id of their schematic. */
export function digestSchematics(castle: Castle): string {
  const common = nodeSchematicId(castle, castle.talos);
  const others = castle.nodes.flatMap((node) => {
    const id = nodeSchematicId(castle, node);
    return id === common ? [] : [`${node.name}=${id}`];
  });
  return others.length === 0 ? common : sha256([common, ...others.sort()].join());
}

export interface FactoryImage {
  /** 12 hexadecimal digits that differ for each schematic, and with secure boot. */
  readonly id: string;
  /** The node has neither extensions of its own nor secure boot. */
  readonly isCommon: boolean;
  readonly url: string;
  /** Includes the cluster name, so deleting one cluster never deletes another cluster's image. */
  readonly baseName: string;
}

/** The factory's disk image for a node. */
export function locateDiskImage(castle: Castle, node: ImageNode): FactoryImage {
  const { name, talos } = castle;
  const [{ schematic, platform }, variant] = [describeImage(castle, node), nameVariant(node)];
  const fullId = variant === "" ? schematic : sha256(schematic + variant);
  const id = fullId.slice(0, 12);
  return {
    id,
    isCommon: fullId === nodeSchematicId(castle, talos),
    url: `${TALOS_FACTORY}/image/${schematic}/${talos.version}/${platform}-amd64${variant}.${IMAGE_FORMAT}`,
    baseName: `talos-${talos.version}-${id}-${name}`,
  };
}

/** What a physical machine boots into maintenance mode: an ISO, or the disk image of a single-board computer. */
export function locateBootImage(castle: Castle, node: ImageNode): string {
  const file = `metal-${getArchitecture(node)}${nameVariant(node)}.${node.metal?.overlay ? "raw.xz" : "iso"}`;
  return `${TALOS_FACTORY}/image/${describeImage(castle, node).schematic}/${castle.talos.version}/${file}`;
}

/** The installers for the same image, whose tags are the Talos versions. */
export function installerRepository(castle: Castle, node: ImageNode): string {
  const { installer, platform, schematic } = describeInstaller(castle, node);
  const kind = `${platform}-installer${nameVariant(node)}`;
  return installer ?? `${new URL(TALOS_FACTORY).host}/${kind}/${schematic}`;
}

function nameVariant({ secureBoot }: ImageNode): string {
  return secureBoot ? "-secureboot" : "";
}
