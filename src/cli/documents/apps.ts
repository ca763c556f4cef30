import { z } from "zod";
import { appShape } from "../../cluster/platform/apps/app.ts";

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
};
