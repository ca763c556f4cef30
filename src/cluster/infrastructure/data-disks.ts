import { CastleError } from "../../support/errors/castle-error.ts";
import {
  type AdoptedDisk,
  describeDisk,
  describeExtraDisk,
  type ExtraDisk,
  type StoredDisk,
} from "../../clients/machines/disks.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { encryptsDisk } from "../../spec/driver.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import type { CastleRun } from "./castle-run.ts";
import { askProviders, type MachineSources } from "./providers.ts";

type ReportingSources = MachineSources & Pick<CastleRun, "report">;

/** The data disks of `storage`, also without machines and for nodes that the spec no longer has. */
export function listDataDisks(run: MachineSources): Promise<readonly StoredDisk[]> {
  return askProviders(run, ({ disks }, own) => disks?.list(own));
}

/** @param nodes undefined: all, also those that the spec no longer has */
export async function listAdoptedDisks(
  run: MachineSources,
  nodes?: readonly Pick<CastleNode, "name">[],
): Promise<readonly AdoptedDisk[]> {
  if (nodes?.length === 0) return [];
  const all = await askProviders(run, ({ disks }, own) => disks?.listAdopted(own));
  return all.filter(({ node }) => nodes?.some(({ name }) => name === node) ?? true);
}

/** Takes the adopted disks from machines that are about to be deleted. `up` attaches them to the next ones. */
export async function keepAdoptedDisks(run: ReportingSources, nodes: readonly CastleNode[]): Promise<void> {
  await askProviders(run, ({ disks }, own) => disks?.keepAdopted(own, nodes, run.report));
}

/**
 * Deletes data disks with all their volumes. Their machines must have been deleted.
 * @param nodes undefined: all
 * @throws CastleError infra/disk-in-use, infra/preflight
 */
export function deleteDataDisks(
  run: MachineSources,
  nodes?: readonly string[],
): Promise<readonly StoredDisk[]> {
  return askProviders(run, ({ disks }, own) => disks?.remove(own, nodes));
}

/**
 * A new key would not open the disks that exist.
 * @throws CastleError lifecycle/secrets-lost
 */
export async function assertDiskKeyExists(run: MachineSources & Pick<CastleRun, "store">): Promise<void> {
  const { castle, store } = run;
  if (!listStorageNodes(castle).some(({ name }) => encryptsDisk(castle, name))) return;
  if ((await store.get("disk-key")) !== undefined) return;
  const disk = (await listDataDisks(run)).find(({ isEncrypted }) => isEncrypted);
  if (disk === undefined) return;
  throw new CastleError("lifecycle/secrets-lost", {
    message: `${describeDisk(disk)} is encrypted, but ${store.description} does not contain its key`,
    hint: "run castle secrets recover, restore the secrets from your repository, or run castle restore; to discard the data: castle down --delete-volumes",
  });
}

/** The data disks that would be destroyed with the machines. */
export function findExtraDisks(
  run: ReportingSources,
  nodes: readonly Pick<CastleNode, "name" | "vmid">[],
): Promise<readonly ExtraDisk[]> {
  return askProviders(run, ({ disks }, own) => disks?.listExtra(own, nodes, run.report));
}

/**
 * Prevents deleting a machine with extra disks unless the user has confirmed it.
 * @param command deletes the machine after asking
 * @param isSpare the upgrade created the machine, so the disks of its spec are as temporary as its system disk
 * @throws CastleError infra/extra-disks
 */
export async function assertNoExtraDisks(
  run: ReportingSources,
  node: CastleNode,
  command = `castle replace ${node.name}`,
  { isSpare = false } = {},
): Promise<void> {
  const temporary = new Set(isSpare ? node.disks.map((_, index) => `scsi${index + 1}`) : []);
  const extraDisks = (await findExtraDisks(run, [node])).filter(({ key = "" }) => !temporary.has(key));
  if (extraDisks.length === 0) return;
  const adopted = await listAdoptedDisks(run, [node]);
  const destroyed = extraDisks.filter((disk) => adopted.every(({ volume }) => volume !== disk.volume));
  // Encrypted volumes on them may be lost all the same, which that command asks about.
  if (destroyed.length === 0) {
    throw new CastleError("infra/extra-disks", {
      message: `${node.name} was not replaced automatically, because it has the data disks ${extraDisks.map(describeExtraDisk).join(", ")}`,
      hint: `to move them to a new machine: ${command}`,
      details: { extraDisks },
    });
  }
  throw new CastleError("infra/extra-disks", {
    message: `${node.name} was not deleted, because that would destroy ${destroyed.map(describeExtraDisk).join(", ")}`,
    hint: `reassign the disks to another VM in Proxmox; or, to discard their data: ${command}`,
    details: { extraDisks },
  });
}
