import { readFile, stat } from "node:fs/promises";
import { CastleError } from "../../support/errors/castle-error.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { type LabFolders, labFolders } from "../folders.ts";

/** Records the lab's state folder until reboot, because labs with the same name would share namespaces and cgroups. */
export async function recordOwner({ owner, states }: LabFolders): Promise<void> {
  await writeFileAtomic(owner, states);
}

/** The state folder of the running or crashed lab with this name, if any. */
export async function readOwner({ owner }: LabFolders): Promise<string | undefined> {
  return readFile(owner, "utf8").catch(() => undefined);
}

/** @throws CastleError lab/elsewhere if the name is taken by a lab with its state in another folder */
export async function assertOwnLab(folders: LabFolders): Promise<void> {
  const states = await readOwner(folders);
  if (states !== undefined && states !== folders.states) throw ownedElsewhereError(folders.lab, states);
}

/** As {@link assertOwnLab}, but a lab whose state was deleted has no owner: any command may remove it. */
export async function assertOwnOrAbandonedLab(folders: LabFolders): Promise<void> {
  const states = await readOwner(folders);
  if (states === undefined || states === folders.states) return;
  const kept = await stat(labFolders(states, folders.lab).state).catch(() => undefined);
  if (kept !== undefined) throw ownedElsewhereError(folders.lab, states);
}

function ownedElsewhereError(lab: string, states: string): CastleError {
  return new CastleError("lab/elsewhere", {
    message: `Lab ${lab} already exists on this host, with its state in ${states}`,
    hint: `rename the lab in castle.yaml, or delete the existing one with its machines: CASTLE_LABS=${states} castle lab down ${lab}`,
    details: { lab, states },
  });
}
