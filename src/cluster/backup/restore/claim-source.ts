import { isDescribed, type StoredBackup } from "../files/stored-backups.ts";
import { type Copies, listClaimsOf } from "../volumes/claims/copies.ts";
import { nameSaved } from "../volumes/claims/definitions.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import type { CastleContext } from "../../context/context.ts";

/* Chooses the backup whose definitions of the claims a new cluster gets. Lists have the cluster's own first, newest first. */

/** The newest backup that has volumes, or has tried to copy them. It has the key of the repository. */
export function findKeySource(
  backups: readonly StoredBackup[],
  hasCopies: boolean,
): StoredBackup | undefined {
  const found = backups.find((one) => mayHaveClaims(one) || (hasCopies && namesClaims(one)));
  return found ?? (hasCopies ? backups[0] : undefined);
}

/**
 * Opens the newest backup that has definitions. That may be newer than `keySource`, if it has left out all claims, or older,
 * if `keySource` was taken while the Kubernetes API was down. @throws CastleError backup/… if `keySource` cannot be opened
 */
export async function openClaimSource(
  { report }: Pick<CastleContext, "report">,
  backups: readonly StoredBackup[],
  keySource: StoredBackup,
  open: (name: string) => Promise<Copies | undefined>,
): Promise<Copies | undefined> {
  const index = backups.indexOf(keySource);
  const search = async (sources: readonly StoredBackup[], warns: boolean) => {
    for (const { name } of sources.filter((one) => mayHaveClaims(one) || listNamed(one).length > 0)) {
      const copies = await open(name).catch((error: unknown) => {
        if (!isFailure(error) || error.code === "backup/place") throw error;
        const message = `A claim that only ${name} defines does not return by itself: ${error.message}`;
        if (warns) report({ type: "warning", message, hint: "afterward, check castle volumes" });
        return undefined;
      });
      if (copies?.cluster !== undefined) return copies;
    }
    return undefined;
  };
  const newest = (await search(backups.slice(0, index), false)) ?? (await open(keySource.name));
  const lacksDefinitions = namesClaims(keySource) || keySource.volumes?.withoutApi === true;
  if (newest === undefined || newest.cluster !== undefined || !lacksDefinitions) return newest;
  const older = await search(backups.slice(index + 1), true);
  if (older === undefined) return newest;
  // The list of `keySource` comes from its etcd snapshot, and lacks the claims that were deleted in between.
  const named = listNamed(keySource);
  const definitions = older.definitions.filter(
    (one) => named.length === 0 || one.place === "data-disk" || named.includes(nameSaved(one)),
  );
  return { ...older, definitions };
}

function mayHaveClaims(backup: StoredBackup): boolean {
  return !isDescribed(backup) || (backup.volumes?.held.length ?? 0) > 0;
}

function namesClaims({ volumes }: StoredBackup): boolean {
  return volumes !== undefined && listClaimsOf(volumes).length > 0;
}

/** The claims of other classes than castle's, whether they were selected or not. */
function listNamed({ volumes }: StoredBackup): readonly string[] {
  return volumes === undefined
    ? []
    : [...listClaimsOf(volumes), ...volumes.foreign.map(({ claim }) => claim)];
}
