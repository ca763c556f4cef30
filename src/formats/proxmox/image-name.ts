/** The file extension that earlier versions of castle used. */
const EARLIER_FORMAT = "raw";

/** The possible volume IDs of the image, with the current format first. */
export function imageVolumes(
  { baseName }: { readonly baseName: string },
  imageDatastore: string,
): readonly [string, string] {
  const volume = `${imageDatastore}:import/${baseName}`;
  return [`${volume}.${IMAGE_FORMAT}`, `${volume}.${EARLIER_FORMAT}`];
}

/** Whether a volume is one of this cluster's images, of any version. */
export function isImageOf(castle: string, volume: string): boolean {
  const match = /:import\/talos-v\d+\.\d+\.\d+(?:-[a-z]+\.\d+)?-[0-9a-f]{12}-(.+)\.(?:qcow2|raw)$/.exec(
    volume,
  );
  return match?.[1] === castle;
}

/** Proxmox infers the format from the file extension, and does not decompress imports. */
export const IMAGE_FORMAT = "qcow2";
