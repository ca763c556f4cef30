/** A backup's file name contains the cluster name and the time, so listing backups needs no key. */
export interface BackupName {
  readonly castle: string;
  readonly taken: Date;
}

const SUFFIX = ".castle-backup.age";
const pattern = /^(?<castle>[a-z0-9][-a-z0-9]*)-(?<stamp>\d{8}T\d{6}\.\d{3}Z)\.castle-backup\.age$/;

/** fortress-20261123T101500.123Z.castle-backup.age */
export function backupFileName({ castle, taken }: BackupName): string {
  const stamp = taken.toISOString().replaceAll(/[-:]/g, "");
  return `${castle}-${stamp}${SUFFIX}`;
}

/** Returns undefined if the file is not a backup. */
export function parseBackupName(file: string): BackupName | undefined {
  const { castle, stamp } = pattern.exec(file)?.groups ?? {};
  if (castle === undefined || stamp === undefined) return undefined;
  const iso = stamp.replace(/^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)/, "$1-$2-$3T$4:$5:");
  return { castle, taken: new Date(iso) };
}

/** Written next to the backup when it is verified, or fails that. */
export function proofFileName(file: string): string {
  return `${file}.proof.json`;
}

/** Next to the backup: its list of volumes, readable without a key. */
export function volumesFileName(file: string): string {
  return `${file}.volumes.json`;
}

/** Next to the backup: who wrote it. */
export function originFileName(file: string): string {
  return `${file}.origin.json`;
}

/** An empty file next to a lineage's newest backup, if a wrong clock has given another one a later name. */
export function newestFileName(file: string): string {
  return `${file}.newest.json`;
}

/**
 * Whether a folder with this entry has backups or their volumes. Such a folder stays in use even if its name is now
 * refused or means another place: earlier releases took `~/backups` and `nas:/backups` for folders in the checkout.
 */
export function isBackupEntry(name: string): boolean {
  return /\.(?:age|volumes)$/.test(name);
}
