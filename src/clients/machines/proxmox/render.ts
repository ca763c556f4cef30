import { hasAdoptedMachine } from "../../../spec/adoption.ts";
import { versions } from "../../../support/versions.ts";
import type { Castle } from "../../../spec/castle.ts";
import { IMAGE_TYPE, MACHINE_TYPE, machineKey } from "../address.ts";
import type { ProxmoxConnection } from "./connection.ts";
import { IMAGE_DOWNLOAD_TIMEOUT_S, listImages, type TalosImage } from "./image.ts";
import { imageVolumes } from "../../../formats/proxmox/image-name.ts";
import { sortedJson } from "./sorted-json.ts";
import { virtualMachine } from "./virtual-machine.ts";

/** Pinned, because another version could show differences in an otherwise clean plan. */
export const PROVIDER = { source: "bpg/proxmox", version: versions.proxmoxProvider.slice(1) } as const;

/** The required Terraform and provider versions. `terraform init` reads nothing else. */
export const REQUIREMENTS = {
  required_version: ">= 1.6.0",
  required_providers: { proxmox: PROVIDER },
} as const;

/**
 * The cluster's machines as Terraform JSON, for main.tf.json. The output is deterministic and contains no secret: the
 * provider gets the token from PROXMOX_VE_API_TOKEN.
 * @param storedImages HOST/VOLUME of images that exist: one that an earlier version of castle stored under another name
 *   keeps it
 */
export function render(
  castle: Castle,
  connection: ProxmoxConnection,
  storedImages: ReadonlySet<string> = new Set(),
): string {
  const nodes = castle.nodes.filter((node) => !hasAdoptedMachine(node));
  return sortedJson({
    terraform: REQUIREMENTS,
    provider: {
      proxmox: { endpoint: connection.endpoint, insecure: connection.trust.kind === "insecure" },
    },
    ...(nodes.length > 0 && {
      resource: {
        [IMAGE_TYPE]: Object.fromEntries(
          listImages(castle).map((image) => [image.key, renderImage(image, { connection, storedImages })]),
        ),
        [MACHINE_TYPE]: Object.fromEntries(
          nodes.map((node) => [machineKey(node.name), virtualMachine(castle, node, connection)]),
        ),
      },
    }),
  });
}

interface ImageContext {
  readonly connection: ProxmoxConnection;
  readonly storedImages: ReadonlySet<string>;
}

function renderImage(
  image: TalosImage,
  { connection: { imageDatastore }, storedImages }: ImageContext,
): Record<string, unknown> {
  const { url, host } = image;
  const volumes = imageVolumes(image, imageDatastore);
  const stored = volumes.find((volume) => storedImages.has(`${host}/${volume}`));
  return {
    node_name: host,
    datastore_id: imageDatastore,
    content_type: "import",
    url,
    file_name: (stored ?? volumes[0]).replace(/^.*\//, ""),
    upload_timeout: IMAGE_DOWNLOAD_TIMEOUT_S,
    // Do not download the image again if the factory rebuilds it with a different size.
    overwrite: false,
    // An adopted file has no URL. Its name contains the version and schematic, so changing those still replaces it.
    lifecycle: { ignore_changes: ["url", "decompression_algorithm", "upload_timeout"] },
  };
}
