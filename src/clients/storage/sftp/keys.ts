import { z } from "zod";

/** The secret `backup-ssh`: castle's key, and the pinned host keys by their servers' names in a known_hosts file. */
export const sshKeysShape = z.object({ privateKey: z.string(), hostKeys: z.record(z.string(), z.string()) });
export type SshKeys = z.infer<typeof sshKeysShape>;
