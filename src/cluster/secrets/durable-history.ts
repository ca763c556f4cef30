import { access, constants } from "node:fs/promises";
import { dirname, relative, sep } from "node:path";
import { type History, listVersionFiles } from "../../clients/secrets/history.ts";
import { nameVersion } from "../../formats/secrets/history-name.ts";
import type { Version } from "../../formats/secrets/store-file.ts";
import { isCi } from "../../support/ci.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { exists } from "../../support/exists.ts";
import { readBackups } from "../backup/files/stored-backups.ts";
import { locateUsualFolder } from "../backup/location/folder.ts";
import { openLocation } from "../backup/location/open-location.ts";
import { type CastleContext, resolvePaths } from "../context/context.ts";
import { nameOrigin, openBackupHistory, openLocalHistory } from "./secret-history.ts";

/** A backup location must have it too: only the current version is ever sent there again. */
export async function hasDurableCopy(context: CastleContext, version: Version): Promise<boolean> {
  const shared = await openBackupHistory(context, version);
  if (shared !== undefined && !(await hasCopy(context, version, [shared]))) return false;
  return hasCopy(context, version, await listDurable(context, version));
}

export async function hasCopy(
  context: CastleContext,
  version: Version,
  histories: readonly History[],
): Promise<boolean> {
  const name = nameVersion(version, nameOrigin(context.castle));
  for (const history of histories)
    if ((await history.read(name).catch(ignoreFailure))?.includes("-----END AGE") === true) return true;
  return false;
}

/** The histories that outlast this checkout and this CI job. */
export async function listDurable(context: CastleContext, version: Version): Promise<readonly History[]> {
  const { castle, env, folder } = context;
  const local =
    !isCi(env) && (await isWritable(resolvePaths(context).secrets)) ? [openLocalHistory(context)] : [];
  const history = await openBackupHistory(context, version);
  const files = history && (await listVersionFiles(history).catch(ignoreFailure));
  if (history === undefined || files === undefined) return local;
  if (locateUsualFolder(context).isRemote === true) return [...local, history];
  // A CI job may have created the folder on its own disk, so it counts only if castle.yaml names it, and it is
  // outside the checkout and has backups.
  const isOutside =
    castle.backup.to !== undefined &&
    relative(folder, locateUsualFolder(context).path).split(sep)[0] === "..";
  const isLasting =
    isOutside && (await readBackups(openLocation(context, undefined), castle.name, 0)).length > 0;
  return isLasting ? [...local, history] : local;
}

async function isWritable(path: string): Promise<boolean> {
  if (!(await exists(path))) return isWritable(dirname(path));
  return access(path, constants.W_OK).then(
    () => true,
    () => false,
  );
}
