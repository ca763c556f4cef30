import { z } from "zod";

/* The entries `gitops-credentials` and `gitops-read-token`. */

export const gitCredentialsShape = z.discriminatedUnion("kind", [
  z.object({
    kind: z.literal("password"),
    address: z.string(),
    username: z.string(),
    password: z.string(),
  }),
  z.object({
    kind: z.literal("deploy-key"),
    address: z.string(),
    /** In OpenSSH's own format. */
    privateKey: z.string(),
    /** One line, for the server. */
    publicKey: z.string(),
    /** Lines as in a known_hosts file. */
    knownHosts: z.string(),
  }),
]);
/** Credentials with the address for which they are valid. */
export type SavedCredentials = z.infer<typeof gitCredentialsShape>;
