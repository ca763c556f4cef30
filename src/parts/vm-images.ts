import { join } from "node:path";
import type { Castle, CastleNode } from "../spec/castle.ts";
import { listLabVms } from "../spec/driver.ts";
import { minorOf } from "../spec/versions.ts";
import { exists } from "../support/exists.ts";
import { sha256 } from "../support/sha256.ts";
import {
  type Customization,
  describeImage,
  describeInstaller,
  formatCustomization,
  installerRepository,
  locateDiskImage,
} from "../clients/talos/schematic.ts";
import type { Part, VmImage, VmSystem } from "./part.ts";
import { talosReleases } from "./releases.ts";
import type { PartsStore, StoreImage } from "./store.ts";

export const VM_IMAGE_PREFIX = "vm-image-";
/** In the folder of such a part. */
export const DISK_FILE = "disk.qcow2";
export const INSTALLER_FOLDER = "installer";

/** The imager of older releases mounts loop devices of the host. */
const OLDEST_BUILDABLE_MINOR = 13;

/** The disk images that a lab's virtual machines boot from. */
export function listVmImageParts(castle: Castle): readonly Part[] {
  const parts = listLabVms(castle).map((node) => describePart(castle, node));
  return [...new Map(parts.map((part) => [part.name, part])).values()];
}

export function describeVmImage(castle: Castle, node: CastleNode): VmImage {
  const image = describeImage(castle, node);
  return {
    ...image,
    ...describeSystem(image),
    extensions: image.extensions.toSorted(),
    url: locateDiskImage(castle, node).url,
    installer: describeSystem(describeInstaller(castle, node)),
  };
}

function describeSystem(image: Customization & { platform: string; schematic: string }): Required<VmSystem> {
  const { platform, kernelArgs, schematic: id } = image;
  const text = formatCustomization(image);
  return { platform, kernelArgs, schematic: { id, ...(sha256(text) === id && { text }) } };
}

function describePart(castle: Castle, node: CastleNode): Part {
  const { version } = castle.talos;
  const image = describeVmImage(castle, node);
  const { extensions, secureBoot, enrollsKeys } = image;
  const { id } = locateDiskImage(castle, node);
  // Only the factory has the extensions, and an imager that enrolls the keys of older releases.
  const canBuild =
    extensions.length === 0 &&
    !enrollsKeys &&
    minorOf(version) >= OLDEST_BUILDABLE_MINOR &&
    talosReleases.some((release) => release === version);
  return {
    name: `${VM_IMAGE_PREFIX}${id}`,
    version,
    purpose: `The disk image of Talos for virtual machines${secureBoot ? " with secure boot" : ""}`,
    set: "vms",
    source: { kind: "vm-image", ...image },
    needs: canBuild ? ["vm-imager", ...(secureBoot ? ["vm-keys"] : [])] : [],
    seconds: 30,
    wanted: true,
  };
}

export interface VmImages {
  readonly disks: readonly { readonly name: string; readonly version: string; readonly file: string }[];
  readonly installers: readonly StoreImage[];
}

/**
 * The disk images by their names in the hypervisor, and the installers of those that castle built. Nodes pull the other
 * installers from the factory.
 * @throws CastleError parts/missing, parts/wrong-hash
 */
export async function resolveVmImages(store: PartsStore, castle: Castle): Promise<VmImages> {
  const disks = new Map<string, { name: string; version: string; file: string }>();
  const installers = new Map<string, StoreImage>();
  for (const node of listLabVms(castle)) {
    const { name, version } = describePart(castle, node);
    const folder = await store.resolve(name);
    disks.set(name, { name: locateDiskImage(castle, node).baseName, version, file: join(folder, DISK_FILE) });
    const layout = join(folder, INSTALLER_FOLDER);
    if (await exists(layout))
      installers.set(name, { repository: installerRepository(castle, node), tag: version, layout });
  }
  return { disks: [...disks.values()], installers: [...installers.values()] };
}
