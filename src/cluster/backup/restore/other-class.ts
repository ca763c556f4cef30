import { find } from "../../../clients/kubernetes/model/read.ts";
import { PersistentVolumes, StorageClasses } from "../../../clients/kubernetes/model/storage.ts";
import { STORAGE_CLASS } from "../../../manifests/platform/storage/layout.ts";
import type { SavedClaim } from "../../../formats/backup/contents.ts";
import { nameSaved, retainVolume } from "../volumes/claims/definitions.ts";
import type { Mounted } from "../volumes/claims/mounts.ts";
import type { Recovery } from "../../../formats/cluster/hold.ts";
import type { RecoverySession } from "./recovery-session.ts";

/** The provisioners that refuse a filesystem for several nodes. */
const FOR_ONE_NODE = /local-path|openebs\.io\/local|proxmox|\brbd\b/;

/** For a claim that gets a new volume. With ReadWriteOnce, several pods can still mount it on one node. */
export async function fitAccessModes(
  { api, report, signal }: RecoverySession,
  saved: SavedClaim,
): Promise<SavedClaim> {
  const { metadata, spec } = saved.claim;
  if (!String(spec["accessModes"]).includes("Many")) return saved;
  const { storageClassName: name = "" } = spec;
  const { provisioner = "" } = (await find(api, StorageClasses, { name, signal })) ?? {};
  if (name !== STORAGE_CLASS && !FOR_ONE_NODE.test(provisioner)) return saved;
  const message = `${nameSaved(saved)} becomes ReadWriteOnce, because only one node can mount a volume of the class ${name}. Change that in its manifest too`;
  report({ type: "warning", message });
  return { ...saved, claim: { metadata, spec: { ...spec, accessModes: ["ReadWriteOnce"] } } };
}

/** The owner's manifest still has the former class, and a tool may replace the claim to apply it. */
export async function retainInOtherClass(
  { api, signal }: RecoverySession,
  { replaces: name }: Recovery,
  { volume: { metadata, spec } }: Mounted,
): Promise<void> {
  if (name === undefined) return;
  const former = name === "" ? undefined : await find(api, PersistentVolumes, { name, signal });
  if (former?.spec.storageClassName !== spec.storageClassName) await retainVolume(api, metadata.name, signal);
}
