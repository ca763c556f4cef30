import { readdir, readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { ignoreMissingFile } from "../support/errors/failure.ts";
import { exists } from "../support/exists.ts";
import { GIB } from "../support/units.ts";
import type { LabFolders } from "./folders.ts";
import { StateFile } from "./hypervisor/inventory/state-file.ts";
import { dataDisksFolder } from "./machine/names.ts";

/* What stays in a lab's folder when its machines are gone. All of it works without the daemon. */

const INVENTORY = "hypervisor.json";
/** The marker of a restored Proxmox backup stays with the data, so that internet access remains limited. */
const DISK_FILES = [INVENTORY, "data-disks", "restored-rack"];
/** The user's clones have the port of a forward in their remote. */
const CONTENT_FILES = ["registry", "loaded-images", "git", "forwards.json"];

/** The machine that owns a cluster's data disks. It never runs. */
export function isDiskHolder(name = ""): boolean {
  return name.endsWith(".storage");
}

/** Whether the lab may have the user's images or commits. Whatever was pushed went through a forward. */
export async function hasContent({ state, loadedImages }: LabFolders): Promise<boolean> {
  const forwards = await readFile(join(state, "forwards.json"), "utf8").catch(() => "");
  return forwards.includes('"registry"') || (await exists(join(state, "git"))) || exists(loadedImages);
}

export async function hasDataDisks({ state }: Pick<LabFolders, "state">): Promise<boolean> {
  const names = (await readdir(dataDisksFolder(state)).catch(ignoreMissingFile)) ?? [];
  return names.some((name) => name.endsWith(".img"));
}

export interface KeptDisk {
  readonly node: string;
  readonly host: string;
  readonly volume: string;
  readonly size: number;
}

/** A cluster's data disks, with their sizes in GiB. @throws CastleError hypervisor/state-damaged */
export async function readKeptDisks(
  { state }: Pick<LabFolders, "state">,
  castle: string,
): Promise<readonly KeptDisk[]> {
  const { vms, volumes } = (await StateFile.open(join(state, INVENTORY))).state;
  return volumes.flatMap(({ vmid = 0, host, volid, size }) => {
    // The holder of a node's adopted disks has the node's name in front.
    const [kind, owner, node = volid.replace(/^.*?vm-\d+-(data|luks)-|\.raw$/g, "")] =
      vms.get(vmid)?.options["name"]?.split(".").toReversed() ?? [];
    return kind === "storage" && owner === castle
      ? { node, host, volume: volid, size: Math.ceil(size / GIB) }
      : [];
  });
}

/**
 * Deletes a closed lab's files except its data disks. The next lab of that name starts with what is kept.
 * @param keepContent images and Git repositories stay too
 * @throws CastleError hypervisor/state-damaged
 */
export async function pruneLab({ state }: Pick<LabFolders, "state">, keepContent: boolean): Promise<void> {
  const file = await StateFile.open(join(state, INVENTORY));
  const { vms, volumes } = file.state;
  for (const { vmid, options } of vms.values()) if (!isDiskHolder(options["name"])) vms.delete(vmid);
  file.state.volumes = volumes.filter(({ vmid = 0, image }) => vms.has(vmid) || image !== undefined);
  file.state.tasks = [];
  await file.save();
  const kept = new Set([...DISK_FILES, ...(keepContent ? CONTENT_FILES : [])]);
  const names = (await readdir(state)).filter((name) => !kept.has(name));
  // The settings go last: while they exist, a repeated command finishes the work.
  for (const name of [...names.filter((other) => other !== "lab.json"), "lab.json"]) {
    await rm(join(state, name), { recursive: true, force: true });
  }
}
