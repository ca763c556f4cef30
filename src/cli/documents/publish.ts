import { z } from "zod";

const milliseconds = z.int().min(0).meta({ description: "Milliseconds" });
const path = z.string().meta({ description: "Absolute path of a file" });
const digest = z.string().meta({ description: "sha256:…" });
const pushedBlobs = z.object({ blobs: z.int(), bytes: z.int() });

/** JSON documents for a site's releases. */
export const publishDocuments = {
  Released: z
    .object({
      site: z.string(),
      action: z.enum(["publish", "rollback", "resume"]),
      outcome: z
        .enum(["live", "committed"])
        .meta({ description: "committed: there was no cluster to check" }),
      at: z.string().meta({ description: "ISO 8601, UTC" }),
      image: z.string(),
      commit: z.string().meta({ description: "The commit in the site's repository" }),
      tag: z.string(),
      digest,
      registry: z
        .object({
          written: z.boolean().meta({ description: "False if the registry already had the release" }),
          uploaded: pushedBlobs,
          mounted: z.int(),
          present: z.int(),
        })
        .optional()
        .meta({ description: "Absent if nothing was built" }),
      manifests: z.object({
        commit: z.string(),
        file: z.string(),
        previous: z.string().optional().meta({ description: "The previous release: TAG@DIGEST" }),
        pushed: z.boolean().meta({ description: "False if the manifests already referenced the release" }),
      }),
      pods: z.array(
        z.object({
          namespace: z.string(),
          pod: z.string(),
          node: z.string().optional(),
          imageId: z.string(),
          files: z.int().meta({ description: "Files whose bytes were compared" }),
        }),
      ),
      public: z.object({ url: z.string(), files: z.int() }).optional(),
      url: z
        .string()
        .optional()
        .meta({ description: "The address for a browser on the machine that runs castle" }),
      warnings: z.array(z.string()),
      milliseconds,
      phases: z.array(
        z.object({
          phase: z.enum(["source", "build", "registry", "gitops", "rollout", "proof"]),
          step: z.string(),
          milliseconds,
          outcome: z.enum(["done", "skipped", "failed"]),
          detail: z.string().optional(),
        }),
      ),
    })
    .meta({ description: "castle publish and castle rollback" }),
  PublishPlan: z
    .object({
      site: z.string(),
      commit: z.string(),
      tag: z.string(),
      digest,
      live: z.string().optional().meta({ description: "Tag of the live release" }),
      same: z.boolean(),
      added: z.array(z.string()),
      changed: z.array(z.string()),
      gone: z.array(z.string()),
      unlisted: z.boolean().meta({ description: "The live image does not list its files" }),
      pages: z.int(),
      bytes: z.int(),
      push: pushedBlobs,
      warnings: z.array(z.string()),
    })
    .meta({ description: "castle publish --dry-run" }),
  SiteLocked: z
    .object({ site: z.string(), file: path, base: z.string(), changed: z.boolean() })
    .meta({ description: "castle publish --lock" }),
  DockerfileWritten: z
    .object({
      site: z.string(),
      files: z.array(z.object({ path, changed: z.boolean() })),
    })
    .meta({ description: "castle publish --dockerfile" }),
  SiteReleases: z
    .object({
      site: z.string(),
      image: z.string(),
      releases: z.array(
        z.object({
          tag: z.string(),
          commit: z.string(),
          digest: digest.optional(),
          at: z
            .string()
            .optional()
            .meta({ description: "When the manifests first referenced it; absent if they never did" }),
          live: z.boolean(),
          registry: z.enum(["there", "gone", "changed"]),
        }),
      ),
    })
    .meta({ description: "castle releases, newest first" }),
} as const;
