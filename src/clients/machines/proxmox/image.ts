import { hasAdoptedMachine } from "../../../spec/adoption.ts";
import type { Castle, CastleNode } from "../../../spec/castle.ts";
import { locateDiskImage } from "../../talos/schematic.ts";
import { IMAGE_TYPE, imageKey } from "../address.ts";
import type { ProxmoxClient } from "./proxmox-client.ts";
import { imageVolumes } from "../../../formats/proxmox/image-name.ts";

/** A disk image on one host, used to create the machines there. */
export interface TalosImage {
  readonly host: string;
  readonly id: string;
  /** The resource's name in Terraform. */
  readonly key: string;
  readonly address: string;
  readonly url: string;
  readonly baseName: string;
}

/** Long enough for three hosts to download 400 MB each over a shared 1 Mbit/s link. */
export const IMAGE_DOWNLOAD_TIMEOUT_S = 3 * 3600;

export function talosImage(
  castle: Castle,
  node: CastleNode | Pick<CastleNode, "extensions" | "secureBoot" | "host">,
): TalosImage {
  const { isCommon, ...image } = locateDiskImage(castle, node);
  const key = imageKey(node.host, isCommon ? undefined : image.id);
  return { ...image, host: node.host, key, address: `${IMAGE_TYPE}.${key}` };
}

/** One for each host and each schematic of the nodes there. Adopted machines need none. */
export function listImages(castle: Castle): readonly TalosImage[] {
  const images = castle.nodes
    .filter((node) => !hasAdoptedMachine(node))
    .map((node) => talosImage(castle, node));
  return [...new Map(images.map((image) => [image.key, image])).values()];
}

/** The images that their hosts still have to download. */
export async function findMissingImages(
  client: ProxmoxClient,
  images: readonly TalosImage[],
  imageDatastore: string,
  signal?: AbortSignal,
): Promise<readonly TalosImage[]> {
  const missing = [...new Set(images.map(({ host }) => host))].map(async (host) => {
    const stored = await client.images(host, imageDatastore, signal);
    return images.filter(
      (image) =>
        image.host === host && !imageVolumes(image, imageDatastore).some((id) => stored.includes(id)),
    );
  });
  return (await Promise.all(missing)).flat();
}
