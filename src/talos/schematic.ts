import { stringify } from "yaml";
import type { Castle, CastleNode } from "../spec/castle.ts";
import { getArchitecture, type MetalSettings } from "../spec/metal.ts";
import { sha256 } from "../support/sha256.ts";

export const TALOS_FACTORY = "https://factory.talos.dev";

/**
 * The customization of a Talos image in the factory's canonical form. The factory names a schematic by the digest of
 * this very text, so indentation and order matter. Extensions are sorted; kernel arguments keep their order.
 */
export function schematic(
  extensions: readonly string[],
  kernelArgs: readonly string[] = [],
  overlay?: MetalSettings["overlay"],
): string {
  const args = kernelArgs.map((argument) => `        - ${formatScalar(argument)}`).join("");
  const items = [...new Set(extensions)]
    .sort()
    .map((extension) => `            - ${extension}\n`)
    .join("");
  const body =
    (args && `    extraKernelArgs:\n${args}`) +
    (items && `    systemExtensions:\n        officialExtensions:\n${items}`);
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

export function nodeSchematicId(
  { talos }: Pick<Castle, "talos">,
  { extensions, adopted, metal }: Pick<CastleNode, "extensions" | "adopted" | "metal">,
): string {
  return adopted?.schematic ?? schematicId(extensions, talos.kernelArgs, metal?.overlay);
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

/** Proxmox infers the format from the file extension, and does not decompress imports. */
export const IMAGE_FORMAT = "qcow2";

type ImageNode = Pick<CastleNode, "extensions" | "secureBoot" | "adopted" | "metal">;

/** The factory's disk image for a node. */
export function locateDiskImage(castle: Pick<Castle, "name" | "talos">, node: ImageNode) {
  const { name, talos } = castle;
  const [schematic, variant] = [nodeSchematicId(castle, node), nameVariant(node)];
  const fullId = variant === "" ? schematic : sha256(schematic + variant);
  const id = fullId.slice(0, 12);
  return {
    /** 12 hexadecimal digits that differ for each schematic, and with secure boot. */
    id,
    /** The node has neither extensions of its own nor secure boot. */
    isCommon: fullId === nodeSchematicId(castle, talos),
    url: `${TALOS_FACTORY}/image/${schematic}/${talos.version}/nocloud-amd64${variant}.${IMAGE_FORMAT}`,
    /** Includes the cluster name, so deleting one cluster never deletes another cluster's image. */
    baseName: `talos-${talos.version}-${id}-${name}`,
  };
}

/** What a physical machine boots into maintenance mode: an ISO, or the disk image of a single-board computer. */
export function locateBootImage(castle: Pick<Castle, "talos">, node: ImageNode): string {
  const file = `metal-${getArchitecture(node)}${nameVariant(node)}.${node.metal?.overlay ? "raw.xz" : "iso"}`;
  return `${TALOS_FACTORY}/image/${nodeSchematicId(castle, node)}/${castle.talos.version}/${file}`;
}

/** The installers for the same image, whose tags are the Talos versions. */
export function installerRepository(castle: Pick<Castle, "talos">, node: ImageNode): string {
  const { installer, platform = node.metal ? "metal" : "nocloud" } = node.adopted ?? {};
  const kind = `${platform}-installer${nameVariant(node)}`;
  return installer ?? `${new URL(TALOS_FACTORY).host}/${kind}/${nodeSchematicId(castle, node)}`;
}

function nameVariant({ secureBoot }: ImageNode): string {
  return secureBoot ? "-secureboot" : "";
}
