import { z } from "zod";
import { type Infer, milliseconds, path } from "../../support/documents.ts";

const digest = z.string().describe("sha256:…");
const pushedBlobs = z.object({ blobs: z.int(), bytes: z.int() });

export const publishDocuments = {
  Released: z
    .object({
      site: z.string(),
      action: z.enum(["publish", "rollback", "resume"]),
      outcome: z
        .enum(["live", "committed", "pushed"])
        .describe(
          "live: verified in every pod; committed: there was no cluster to check; pushed: --push-only",
        ),
      at: z.string().describe("ISO 8601, UTC"),
      image: z.string(),
      commit: z.string().describe("The commit in the site's repository"),
      tag: z.string(),
      digest,
      registry: z
        .object({
          written: z.boolean().describe("False if the registry already had the release"),
          uploaded: pushedBlobs,
          mounted: z.int(),
          present: z.int(),
          detail: z.string().optional().describe("A summary in one line"),
        })
        .optional()
        .describe("Absent if nothing was built"),
      manifests: z.object({
        commit: z.string(),
        file: z.string(),
        previous: z.string().optional().describe("The previous release: TAG@DIGEST"),
        pushed: z
          .boolean()
          .describe("False if the manifests already referenced the release, and with --push-only"),
      }),
      pods: z.array(
        z.object({
          namespace: z.string(),
          pod: z.string(),
          node: z.string().optional(),
          imageId: z.string(),
          files: z.int().describe("Files whose bytes were compared"),
        }),
      ),
      public: z.object({ url: z.string(), files: z.int() }).optional(),
      url: z.string().optional().describe("The address for a browser on the machine that runs castle"),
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
    .describe("castle publish and castle rollback"),
  PublishPlan: z
    .object({
      site: z.string(),
      commit: z.string(),
      tag: z.string(),
      digest,
      live: z.string().optional().describe("Tag of the live release"),
      same: z.boolean().describe("The release is live already"),
      added: z.array(z.string()),
      changed: z.array(z.string()),
      gone: z.array(z.string()),
      unlisted: z
        .boolean()
        .describe("The live image does not list its files, so the comparison is incomplete"),
      pages: z.int(),
      bytes: z.int().describe("The size of all files"),
      push: pushedBlobs.describe("What the registry lacks"),
      warnings: z.array(z.string()),
    })
    .describe("castle publish --dry-run"),
  SiteLocked: z
    .object({ site: z.string(), file: path, base: z.string(), changed: z.boolean() })
    .describe("castle publish --lock"),
  DockerfileWritten: z
    .object({
      site: z.string(),
      files: z.array(
        z.object({ path, changed: z.boolean().describe("False if the file had this content already") }),
      ),
    })
    .describe("castle publish --dockerfile"),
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
            .describe("When the manifests first referenced it; absent if they never did"),
          live: z.boolean(),
          registry: z
            .enum(["there", "gone", "changed"])
            .describe("there: the registry has the unchanged image, so a rollback is possible"),
        }),
      ),
    })
    .describe("castle releases, newest first"),
};

/** The result of a publication or a rollback, as plain data. */
export type Receipt = Omit<Infer<typeof publishDocuments.Released>, "at" | "url">;
export type PodProof = Receipt["pods"][number];
export type PublicProof = NonNullable<Receipt["public"]>;
export type PhaseTime = Receipt["phases"][number];
export type KnownRelease = Infer<typeof publishDocuments.SiteReleases>["releases"][number];
export type WrittenFile = Infer<typeof publishDocuments.DockerfileWritten>["files"][number];

/** What a publication would do. */
export type PublishPlan = Infer<typeof publishDocuments.PublishPlan>;
