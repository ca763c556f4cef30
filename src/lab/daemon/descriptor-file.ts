import { tryReadJson } from "../../support/json.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { descriptorShape, type LabDescriptor } from "../descriptor.ts";
import type { LabFolders } from "../folders.ts";

/**
 * The descriptor that the lab's daemon last wrote. Its presence does not mean that the lab is up. A damaged file counts
 * as missing, and the next daemon rewrites it.
 */
export async function readDescriptor(folders: LabFolders): Promise<LabDescriptor | undefined> {
  return descriptorShape.safeParse(await tryReadJson(folders.descriptor)).data;
}

export async function writeDescriptor(folders: LabFolders, descriptor: LabDescriptor): Promise<void> {
  await writeFileAtomic(folders.descriptor, `${JSON.stringify(descriptor, undefined, 2)}\n`);
}
