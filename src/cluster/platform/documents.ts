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

export const platformPlan = z.object({
  changes: z.array(z.object({ path: z.string(), change: z.enum(["written", "removed"]) })),
  edits: z
    .array(z.object({ path: z.string(), change: z.enum(["edited", "added", "removed"]) }))
    .describe("Files in castle's folder that were changed manually; castle up stops because of them"),
  diff: z.string().describe("The difference between what castle wrote and the current files"),
  stoppedAlerts: z
    .array(z.string())
    .optional()
    .describe("The alert settings that the repository has and castle.yaml lacks"),
  previous: z
    .object({
      path: z.string(),
      moves: z
        .boolean()
        .describe(
          "Its folders move to the new path. Only the running Flux proves that they are not those of a cluster with the same name",
        ),
      ownerUnknown: z
        .literal(true)
        .optional()
        .describe("It may be another cluster's, for example because the history was squashed"),
    })
    .optional()
    .describe("The gitops.path that the repository has for this cluster, while castle.yaml names a new one"),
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

/** What `up` would change in the GitOps repository. */
export type PlatformPlan = Infer<typeof platformPlan>;
export type FileChange = PlatformPlan["changes"][number];

/** The gitops.path under which the repository has the cluster's platform, while castle.yaml names a new one. */
export type PreviousPath = NonNullable<PlatformPlan["previous"]>;
export type PlatformStatus = Infer<typeof platformStatus>;
export type ComponentStatus = PlatformStatus["components"][number];
export type SiteStatus = Infer<typeof siteStatus>;
