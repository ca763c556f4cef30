import { z } from "zod";
import { appShape } from "../../cluster/platform/apps/app.ts";
import { revision } from "../../cluster/platform/documents.ts";
import { milliseconds, warnings } from "../../support/documents.ts";

const change = z.object({
  castle: z.string(),
  name: z.string(),
  folder: z.string().describe("Relative to the root of the GitOps repository"),
  dryRun: z.boolean(),
  commit: z.string().optional(),
  milliseconds: z.int().min(0),
});

export const appDocuments = {
  CastleApps: z.object({ castle: z.string(), apps: z.array(appShape) }).describe("castle app list"),
  AppAdded: change
    .extend({
      files: z.record(z.string(), z.string()).describe("The files that this run wrote, with secrets hidden"),
      version: z.string().optional(),
      url: z.string().optional().describe("Absent if the application has no web page"),
      localUrl: z.string().optional().describe("For a browser on this machine"),
      status: z.int().optional().describe("The HTTP status of its response"),
      services: z.array(z.string()).optional().describe("HOST:PORT inside the cluster"),
    })
    .describe("castle app add"),
  AppRemoved: change
    .extend({
      namespaces: z.array(z.string()),
      volumes: z.array(
        z.object({
          namespace: z.string(),
          name: z.string().describe("Name of the PersistentVolumeClaim"),
          size: z.string(),
          kept: z.boolean().describe("The data is kept because the reclaim policy is Retain"),
        }),
      ),
    })
    .describe("castle app remove"),
  SiteOpened: z
    .object({
      site: z.string(),
      host: z.string(),
      url: z.url().describe("The address for a browser on this machine"),
    })
    .describe("castle open"),
  Reconciled: z
    .object({
      castle: z.string(),
      revision,
      components: z
        .array(z.string())
        .describe(
          "The Kustomizations of the components and applications that the push affects; they are at this revision",
        ),
      unconcerned: z
        .array(z.string())
        .describe("The components that it does not affect; they stay at an earlier revision"),
      applied: z.array(z.string()).describe("The components that Flux applied now, reverting any drift"),
      suspended: z
        .array(z.string())
        .describe("The components that were not applied because they are suspended"),
      removed: z.array(z.string()).describe("The Kustomizations of the applications that were removed"),
      warnings,
      milliseconds,
    })
    .describe("castle reconcile"),
};
