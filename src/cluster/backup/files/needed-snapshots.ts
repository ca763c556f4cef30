import pMap from "p-map";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { Secret } from "../../../support/secret.ts";
import { originFileName, parseBackupName, volumesFileName } from "../../../formats/backup/file-name.ts";
import { keptFolder } from "../../../formats/backup/kept-copy.ts";
import { type BackupPlace, tryOpenBackup } from "./rotated-secrets.ts";
import { readListed } from "../../../clients/storage/listed-files.ts";
import { repositoryFolder } from "../../../formats/backup/repository.ts";
import { PARALLEL_READS } from "./stored-backups.ts";

const ID = /[\da-f]{64}/g;
/** Unlike a parser, it also finds them in a damaged list. */
const LISTED_ID = /(?<="snapshot": ?")[\da-f]{64}/g;
const findIds = (text: Buffer | string | undefined, pattern = ID) => text?.toString().match(pattern) ?? [];

/**
 * The IDs of the snapshots that any list, kept record, or renamed backup in the location may need.
 * @param identity opens renamed backups
 */
export async function listNeededSnapshots(
  place: BackupPlace,
  identity: Secret | undefined,
): Promise<ReadonlySet<string>> {
  const { storage, castle } = place;
  const lists = (await storage.list()).filter(({ name }) => name.endsWith(volumesFileName("")));
  const listed = await pMap(lists, async (file) => findIds(await readListed(storage, file), LISTED_ID), {
    concurrency: PARALLEL_READS,
  });
  // After the lists, because retention writes a record before it deletes the list.
  const kept = (await storage.list(keptFolder(castle))).flatMap(({ name }) => findIds(name));
  return new Set([...listed.flat(), ...kept, ...(await listOfRenamed(place, { identity, saves: true }))]);
}

/**
 * The snapshots of backups that were renamed or copied without their lists. A file that cannot be opened may need all
 * that existed when it was first seen. That is saved, so that later snapshots can still be deleted.
 */
export async function listOfRenamed(
  { storage, castle }: BackupPlace,
  { identity, saves }: { readonly identity: Secret | undefined; readonly saves: boolean },
): Promise<readonly string[]> {
  const files = await storage.list();
  const names = new Set(files.map(({ name }) => name));
  const renamed = files.filter(
    ({ name }) =>
      /castle-backup|\.age\b|\d{8}T\d{6}/.test(name) &&
      !/\.(?:json|tmp|secrets\.age)$/.test(name) &&
      parseBackupName(name)?.castle !== castle &&
      !(names.has(originFileName(name)) && names.has(volumesFileName(name))),
  );
  const needed = await pMap(
    renamed,
    async ({ name, bytes }) => {
      const file = `${keptFolder(castle)}/${name}.${bytes}.txt`;
      const saved = await storage.read(file);
      const contents = identity && (await tryOpenBackup({ storage, name }, identity));
      if (contents === undefined && saved !== undefined) return findIds(saved);
      const ids =
        contents === undefined
          ? (await storage.list(`${repositoryFolder(castle)}/snapshots`)).map((snapshot) => snapshot.name)
          : (contents.manifest.volumes?.held ?? []).map(({ snapshot }) => snapshot);
      if (saves && saved?.toString() !== ids.join("\n"))
        await storage.write(file, Buffer.from(ids.join("\n"))).catch(ignoreFailure);
      return ids;
    },
    { concurrency: 1 },
  );
  return needed.flat();
}
