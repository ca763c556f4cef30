import { z } from "zod";

/* The entries `backup-credentials` and `backup-ssh`. */

/** The secret `backup-ssh`: castle's key, and the pinned host keys by their servers' names in a known_hosts file. */
export const sshKeysShape = z.object({ privateKey: z.string(), hostKeys: z.record(z.string(), z.string()) });
export type SshKeys = z.infer<typeof sshKeysShape>;

export const accessShape = z.object({
  endpoint: z.string(),
  region: z.string(),
  accessKey: z.string(),
  secretKey: z.string(),
  /** PEM of a private certificate authority. */
  authority: z.string().optional(),
});

/** The S3 server and its key, as the secret `backup-credentials` has them. */
export type S3Access = z.infer<typeof accessShape>;

/** `endpoint` is sftp://USER@HOST:PORT. */
export const sftpAccessShape = sshKeysShape.extend({ endpoint: z.string() });
export type SftpAccess = z.infer<typeof sftpAccessShape>;
export type ScheduleAccess = S3Access | SftpAccess;
