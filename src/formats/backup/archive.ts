/*
 * A backup is one file: age around gzip around tar, so that `age -d -i IDENTITY FILE | tar -xz` opens it without castle.
 */

export const ARCHIVE_FILES = {
  manifest: "backup.json",
  spec: "castle.yaml",
  /** Path in the spec → name in the archive, which has no "../" and fits into a tar header. */
  index: "files.json",
  secrets: "secrets.json",
  snapshot: "etcd.snapshot",
  /** In a scheduled backup: the spec, its files and the secrets, in an archive of the same kind. */
  configuration: "configuration.age",
};
