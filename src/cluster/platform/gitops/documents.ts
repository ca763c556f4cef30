import { z } from "zod";
import type { Infer } from "../../../support/documents.ts";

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

/** What `up` would change in the GitOps repository. */
export type PlatformPlan = Infer<typeof platformPlan>;

export type FileChange = PlatformPlan["changes"][number];

/** The gitops.path under which the repository has the cluster's platform, while castle.yaml names a new one. */
export type PreviousPath = NonNullable<PlatformPlan["previous"]>;
