import type { Castle, CastleNode, MachinePatch } from "../../spec/castle.ts";
import { getAt, getList, omitAt, setAt } from "../../spec/config-tree.ts";
import { isContainer } from "../../spec/driver.ts";
import { SYSTEM_DISK_LINK } from "../../spec/identity.ts";
import { minorOf } from "../../spec/versions.ts";
import { installerRepository } from "./schematic.ts";

const DISK = "machine.install.disk";
const EXTRA_ARGS = "machine.install.extraKernelArgs";
const USES_IMAGE_ARGS = "machine.install.grubUseUKICmdline";
/** The first Talos that knows `grubUseUKICmdline`. Earlier ones do not load a configuration that has it. */
const IMAGE_ARGS_MINOR = 12;

/** A container has no installer. Its image only records the version, and is the same on new and upgraded nodes. */
export function installerImage(castle: Castle, node: CastleNode, talos = castle.talos.version): string {
  return `${isContainer(castle, node) ? "installer" : installerRepository(castle, node)}:${talos}`;
}

export function buildInstall(castle: Castle, node: CastleNode): MachinePatch {
  const image = installerImage(castle, node);
  return isContainer(castle, node) ? { image } : { disk: getInstallDisk(node), image, wipe: false };
}

/** No disk has this path, so Talos installs nothing until castle has put the selected disk in its place. */
export const UNSELECTED_DISK = "/dev/disk/by-id/SELECT-A-DISK";

export function getInstallDisk({ metal }: Pick<CastleNode, "metal">): string {
  if (metal === undefined) return SYSTEM_DISK_LINK;
  return typeof metal.disk === "string" ? metal.disk : UNSELECTED_DISK;
}

/**
 * Replaces the disk that patches select. Names such as /dev/sda change between boots, and Talos overwrites the disk if
 * it finds no installation.
 */
export function pinInstallDisk(document: MachinePatch, disk = SYSTEM_DISK_LINK): MachinePatch {
  const path = JSON.stringify(disk);
  const match = disk.startsWith("/dev/disk/") ? `${path} in disk.symlinks` : `disk.dev_path == ${path}`;
  if (document["kind"] === "UnattendedInstallConfig")
    return setAt(document, "provisioning.diskSelector.match", match);
  if (getAt(document, "machine.install") === undefined) return document;
  return omitAt(setAt(document, DISK, disk), "machine.install.diskSelector");
}

/**
 * With GRUB, the installer ignores the kernel arguments in its image unless the configuration selects them.
 * @param talos the version that reads the configuration
 */
export function selectImageArgs(document: MachinePatch, talos: string): MachinePatch {
  if (getAt(document, "machine.install") === undefined) return document;
  if (minorOf(talos) < IMAGE_ARGS_MINOR) return omitAt(document, USES_IMAGE_ARGS);
  // Talos rejects both together.
  const isDecided =
    getList(document, EXTRA_ARGS).length > 0 || getAt(document, USES_IMAGE_ARGS) !== undefined;
  return isDecided ? document : setAt(document, USES_IMAGE_ARGS, true);
}

/** The arguments in the configuration that are not in `talos.kernelArgs`. */
export function listExtraArgs(document: MachinePatch, kernelArgs: readonly string[]): readonly unknown[] {
  return getList(document, EXTRA_ARGS).filter((argument) => !kernelArgs.includes(String(argument)));
}

/** Prepares a running node for its installer. If that cannot use the image's arguments, they are passed as extra ones. */
export function passKernelArgs(
  document: MachinePatch,
  talos: string,
  kernelArgs: readonly string[],
): MachinePatch {
  if (getAt(document, "machine.install") === undefined) return document;
  const extra = listExtraArgs(document, kernelArgs);
  const selected = selectImageArgs(extra.length === 0 ? omitAt(document, EXTRA_ARGS) : document, talos);
  if (getAt(selected, USES_IMAGE_ARGS) === true || kernelArgs.length === 0) return selected;
  return setAt(selected, EXTRA_ARGS, [...extra, ...kernelArgs]);
}

/** As `passKernelArgs`, but overrides `grubUseUKICmdline: false`. `restoreKernelArgs` reverts it. */
export function forceKernelArgs(
  document: MachinePatch,
  talos: string,
  kernelArgs: readonly string[],
): MachinePatch {
  const isOff = getAt(document, USES_IMAGE_ARGS) === false;
  return passKernelArgs(isOff ? omitAt(document, USES_IMAGE_ARGS) : document, talos, kernelArgs);
}

/** @param original the documents before `forceKernelArgs` */
export function restoreKernelArgs(document: MachinePatch, original: readonly MachinePatch[]): MachinePatch {
  const install = original.map((one) => getAt(one, "machine.install")).find(Boolean);
  return install && document["machine"] ? setAt(document, "machine.install", install) : document;
}

/** The arguments that a command line lacks. `-NAME` removes earlier ones, and a later `console` replaces the default. */
export function findMissingArgs(commandLine: string, kernelArgs: readonly string[]): readonly string[] {
  const present = new Set(commandLine.trim().split(/\s+/));
  return kernelArgs.filter((argument, index) => {
    const removals = new Set([`-${argument}`, `-${argument.split("=")[0]}`]);
    const isRemoved = kernelArgs.slice(index + 1).some((later) => removals.has(later));
    return !argument.startsWith("-") && !isRemoved && !present.has(argument);
  });
}
