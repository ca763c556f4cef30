import { z } from "zod";
import { path, warnings } from "../../support/documents.ts";

export const accessDocuments = {
  Kubeconfig: z
    .object({ file: path, lan: z.boolean() })
    .describe("castle kubeconfig: the file (mode 0600), not its content"),
  Talosconfig: z
    .object({ file: path, lan: z.boolean() })
    .describe("castle talosconfig: the file (mode 0600), not its content"),
  CastleLogin: z
    .object({
      castle: z.string(),
      store: z.string().describe("The source of the credentials"),
      kubeconfig: path,
      talosconfig: path,
      answers: z.boolean().describe("The Kubernetes API accepted them"),
    })
    .describe("castle login: the files (mode 0600), not their content"),
  CredentialIssued: z
    .object({
      castle: z.string(),
      credential: z.enum(["kubeconfig", "talosconfig"]),
      role: z.string(),
      user: z.string(),
      expires: z.iso.datetime(),
      lan: z.boolean(),
      dryRun: z.boolean(),
      file: z.string().optional().describe("Mode 0600; absent in a dry run"),
      warnings,
    })
    .describe("castle kubeconfig --role and castle talosconfig --role: the file, not its content"),
};
