import { z } from "zod";

export const secretDocuments = {
  CastleSecrets: z
    .object({
      castle: z.string(),
      store: z.string(),
      secrets: z.array(
        z.object({
          name: z.string(),
          kept: z.string().describe("ISO 8601, UTC"),
          pending: z.boolean().describe("Not in the store yet: castle secrets sync"),
        }),
      ),
      sopsRecipient: z
        .string()
        .optional()
        .describe("The public age key for encrypting your own Secrets in Git with sops"),
      ownSopsRecipients: z
        .array(z.string())
        .optional()
        .describe("The public keys of your own age keys, which Flux also uses to decrypt"),
      cluster: z
        .array(z.object({ namespace: z.string(), name: z.string(), created: z.string() }))
        .describe("Secrets labeled app.kubernetes.io/managed-by: castle"),
      silent: z.string().optional().describe("Why the cluster was not queried"),
    })
    .describe("castle secrets: names and times, never values; exit code 3 if one is pending"),
  SecretsSynced: z
    .object({ castle: z.string(), store: z.string(), written: z.array(z.string()) })
    .describe("castle secrets sync: the names of the secrets that were written"),
  SecretsHistory: z
    .object({
      castle: z.string(),
      versions: z.array(
        z.object({
          id: z.string(),
          at: z.string().describe("ISO 8601, UTC"),
          state: z
            .enum(["current", "saved", "other origin", "other cluster", "unreadable"])
            .describe("other origin: written for another hypervisor or kind of store"),
          changed: z.array(z.string()),
          places: z.array(z.string()),
        }),
      ),
    })
    .describe("castle secrets history: the versions of the store, newest first"),
  SecretsUpdated: z
    .object({
      castle: z.string(),
      store: z.string(),
      dryRun: z.boolean(),
      changed: z.boolean(),
      entries: z.array(z.string()),
      copies: z.array(z.string()).describe("The values that lost a conflict, for castle secrets get"),
    })
    .describe("castle secrets recover and rollback: the names of the entries that changed"),
  SecretValue: z
    .object({
      castle: z.string(),
      store: z.string(),
      name: z.string(),
      file: z.string().optional(),
      former: z.string().optional().describe("The name of the copy of the value that was replaced"),
      pending: z.boolean().optional().describe("Queued, and not in the store yet; exit code 3"),
    })
    .describe("castle secrets set and get: the value that was stored, or written to a file"),
};
