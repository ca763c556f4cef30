import { parse } from "yaml";
import { ignoreFailure } from "../errors/failure.ts";
import { getAt } from "../spec/config-tree.ts";
import type { Secret } from "../support/secret.ts";
import { openBackup } from "./archive.ts";
import type { BackupContents } from "./contents.ts";
import { nameRack, type Origin } from "./origin.ts";
import type { BackupStorage } from "./storage/storage.ts";
import { formatSidecars, isDescribed, type StoredBackup } from "./stored-backups.ts";

/**
 * Reads the origin and the volumes of backups that lack the files with them: those of earlier versions of castle, and
 * incomplete copies. Backups that this identity cannot open stay as they are.
 * @param saves also writes the missing files, so that retention can judge these backups
 */
export async function completeBackups(
  storage: BackupStorage,
  backups: readonly StoredBackup[],
  { identity, saves }: { readonly identity: Secret; readonly saves: boolean },
): Promise<readonly StoredBackup[]> {
  const completed: StoredBackup[] = [];
  for (const backup of backups) {
    const sealed = isDescribed(backup) ? undefined : await storage.read(backup.name);
    const contents = sealed && (await openBackup(sealed, identity, backup.name).catch(ignoreFailure));
    if (contents === undefined) {
      completed.push(backup);
      continue;
    }
    const [origin, { volumes }] = [backup.origin ?? readOrigin(contents), contents.manifest];
    if (saves)
      for (const [name, content] of formatSidecars(backup.name, origin, volumes))
        await storage.write(name, content);
    completed.push({ ...backup, volumes, origin: { ...origin, hasVolumes: volumes !== undefined } });
  }
  return completed;
}

function readOrigin({ manifest: { castle, cluster }, spec }: BackupContents): Origin {
  const hypervisor = getAt(parse(spec, { merge: true, uniqueKeys: false }), "hypervisor");
  if (hypervisor === "none") return { cluster, hypervisor };
  const [endpoint, lab] = [getAt(hypervisor, "proxmox.endpoint"), getAt(hypervisor, "lab.name")];
  if (typeof endpoint === "string") return { cluster, hypervisor: nameRack(endpoint) };
  return { cluster, hypervisor: `lab:${typeof lab === "string" ? lab : castle}` };
}
