import { decryptAge, encryptAge } from "../../../clients/secrets/age.ts";
import { joinKeys, splitKeys } from "../../../clients/secrets/former-keys.ts";
import { findKeys } from "../../../clients/secrets/own-keys.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import { parseJson } from "../../../support/json.ts";
import { Secret } from "../../../support/secret.ts";
import { openBackup } from "./archive.ts";
import type { BackupContents } from "../../../formats/backup/contents.ts";
import { parseBackupName } from "../../../formats/backup/file-name.ts";
import { isSelectable, readAs } from "./origin.ts";
import type { BackupStorage } from "../../../clients/storage/storage.ts";
import { openCatalog, readCorrectedDate, storeVerified } from "./stored-backups.ts";
import { readOrigin } from "../../../formats/backup/origin.ts";
import {
  rotationRecordShape,
  type RotationRecord,
  keysFolder,
} from "../../../formats/backup/rotation-record.ts";

export interface BackupPlace {
  readonly storage: BackupStorage;
  readonly castle: string;
}

export interface BackupLocation {
  readonly storage: BackupStorage;
  /** The file's name there. */
  readonly name: string;
  /** Opens this one file without an identity. Only the command that has written the file has it. */
  readonly fileKey?: Secret | undefined;
}

/** @param recipient one or more, separated by spaces */
export async function writeRotationRecord(
  { storage, castle }: BackupPlace,
  record: RotationRecord,
  recipient: string,
): Promise<void> {
  const { backups } = await openCatalog(storage, castle);
  const alsoFor = backups.map(({ taken }) => taken.toISOString()).filter((taken) => taken >= record.at);
  const last = (await listRecords({ storage, castle })).find((name) => /^\d{8}T/.test(name)) ?? "";
  const dated = `${record.at.replaceAll(/[-:]/g, "")}.age`;
  // The names give the order, even if a wrong clock has dated the last one next year.
  const name = dated > last ? dated : last.replace(/\.age$/, "_.age");
  const sealed = await encryptAge(JSON.stringify({ ...record, alsoFor }), recipient);
  await storeVerified(storage, `${keysFolder(castle)}/${name}`, sealed);
}

/** Their names, newest first. */
async function listRecords({ storage, castle }: BackupPlace): Promise<readonly string[]> {
  const names = (await storage.list(keysFolder(castle))).map(({ name }) => name);
  return names
    .filter((name) => name.endsWith(".age"))
    .toSorted()
    .toReversed();
}

/** The records that the identity opens, oldest first, and that identity with the keys that it has replaced. */
async function readRecords({ storage, castle }: BackupPlace, own: Secret) {
  const records: RotationRecord[] = [];
  let identity = own;
  for (const name of await listRecords({ storage, castle })) {
    const encrypted = await storage.read(`${keysFolder(castle)}/${name}`);
    // Clusters with the same name can share a location.
    const plain = encrypted && (await decryptAge(encrypted, identity).catch(() => undefined));
    const record = rotationRecordShape.safeParse(parseJson(plain?.toString() ?? "")).data;
    if (record === undefined) continue;
    records.unshift(record);
    identity = joinKeys([...splitKeys(identity), ...findKeys(record.secrets["former-age-identities"] ?? "")]);
  }
  return { records, identity };
}

function findVolumesKey(records: readonly RotationRecord[]): Secret | undefined {
  const key = records.findLast(({ secrets }) => "volumes-key" in secrets)?.secrets["volumes-key"];
  return key === undefined ? undefined : new Secret(key);
}

/** The password that the last rotation gave the volumes' repository in this location. */
export async function readRotatedVolumesKey(
  place: BackupPlace,
  identity: Secret,
): Promise<Secret | undefined> {
  return findVolumesKey((await readRecords(place, identity)).records);
}

/**
 * Opens a backup, also one for a replaced identity. Secrets that were rotated since have their new values, and its date is
 * the corrected one.
 * @throws CastleError backup/damaged, backup/key, backup/place
 */
export async function openStoredBackup(
  { storage, name, fileKey }: BackupLocation,
  sealed: Uint8Array,
  identity: Secret,
): Promise<BackupContents> {
  const castle = parseBackupName(name)?.castle;
  const read = castle === undefined ? undefined : await readRecords({ storage, castle }, identity);
  const contents = await openBackup(
    sealed,
    joinKeys([read?.identity ?? identity, fileKey].flatMap(splitKeys)),
    name,
  );
  // A renamed file does not show its cluster's name.
  const { records } = read ?? (await readRecords({ storage, castle: contents.manifest.castle }, identity));
  const { cluster, taken } = contents.manifest;
  const own = records.filter(
    ({ origin }) => origin.cluster === cluster && isSelectable(origin, readAs(readOrigin(contents))),
  );
  const first = own.findIndex(({ at, alsoFor }) => at > taken || alsoFor?.includes(taken));
  const secrets = new Map(contents.secrets);
  for (const record of first < 0 ? [] : own.slice(first))
    for (const [entry, value] of Object.entries(record.secrets)) secrets.set(entry, new Secret(value));
  // The volumes' password belongs to the location, so the newest one applies even if another cluster has rotated it.
  const [key, saved] = [findVolumesKey(records), contents.secrets.get("volumes-key")];
  if (key !== undefined && saved !== undefined && key.reveal() !== saved.reveal()) {
    secrets.set("volumes-key", key);
    secrets.set("former-volumes-keys", joinKeys([...splitKeys(secrets.get("former-volumes-keys")), saved]));
  }
  const corrected = (await readCorrectedDate(storage, name).catch(ignoreFailure)) ?? taken;
  const manifest = { ...contents.manifest, taken: corrected < taken ? corrected : taken };
  return { ...contents, manifest, secrets };
}

/** As `openStoredBackup`; undefined if the file is gone, or this identity cannot open it. */
export async function tryOpenBackup(
  file: BackupLocation,
  identity: Secret,
): Promise<BackupContents | undefined> {
  const sealed = await file.storage.read(file.name);
  return sealed && openStoredBackup(file, sealed, identity).catch(ignoreFailure);
}
