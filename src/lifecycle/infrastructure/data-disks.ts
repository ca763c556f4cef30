import { CastleError } from "../../errors/castle-error.ts";
import { describeDisk, describeExtraDisk, type ExtraDisk, type StoredDisk } from "../../machines/disks.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { encryptsDisk } from "../../spec/driver.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import type { CastleRun } from "../castle-run.ts";
import { askProviders, type MachineSources } from "./providers.ts";

type ReportingSources = MachineSources & Pick<CastleRun, "report">;

/** The data disks of `storage`, also without machines and for nodes that the spec no longer has. */
export function listDataDisks(run: MachineSources): Promise<readonly StoredDisk[]> {
  return askProviders(run, ({ disks }, own) => disks?.list(own));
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
  throw new CastleError("infra/extra-disks", {
    message: `${node.name} was not deleted, because that would destroy ${extraDisks.map(describeExtraDisk).join(", ")}`,
    hint: `reassign the disks to another VM in Proxmox; or, to discard their data: ${command}`,
    details: { extraDisks },
  });
}
