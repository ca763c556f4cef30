import { z } from "zod";
import { appShape } from "./apps/app.ts";
import type { Infer } from "../../support/documents.ts";

export const revision = z.string().describe("BRANCH@sha1:COMMIT, applied by Flux");

export const siteStatus = z.object({
  name: z.string(),
  host: z.string(),
  url: z.string(),
  certificate: z.enum(["pending", "valid", "failed", "none"]),
});

export const platformInstalled = z.object({
  revision,
  ingress: z.string().optional().describe("The address of the sites"),
  sites: z.array(z.object({ name: z.string(), host: z.string(), url: z.string().optional() })),
});

export const platformStatus = z.object({
  healthy: z.boolean(),
  revision: z.string().optional().describe("The revision that Flux fetched last, BRANCH@sha1:COMMIT"),
  source: z.string().describe("The message from Flux about the repository"),
  components: z.array(
    z.object({
      name: z.string(),
      ready: z.boolean().describe("Flux has applied the latest revision, and everything in it is healthy"),
      applying: z.boolean().describe("Flux is applying a new revision; the cluster stays healthy"),
      revision: z.string().optional(),
      message: z.string().describe("The message from Flux"),
    }),
  ),
  ingress: z.object({ wanted: z.string().optional(), address: z.string().optional() }),
  sites: z.array(siteStatus),
  applications: z.array(appShape).optional().describe("Not included in `healthy`"),
});

export type PlatformStatus = Infer<typeof platformStatus>;
export type ComponentStatus = PlatformStatus["components"][number];
export type SiteStatus = Infer<typeof siteStatus>;
