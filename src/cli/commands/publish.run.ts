import {
  listSiteReleases,
  lockSite,
  previewRelease,
  type Released,
  releaseSite,
  resumeRelease,
  rollBackSite,
  writeDockerFiles,
  type DockerFiles,
  type LockedSite,
} from "../../features/publish/site-commands.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { formatBytes, formatCount, formatElapsed } from "../../support/format.ts";
import { createResult } from "../create-result.ts";
import { createCommand, type ResultOf } from "../output.ts";
import { formatTable } from "../table.ts";
import type { PublishPlan, Receipt } from "../../features/publish/documents.ts";
import type { SiteBuild } from "../../formats/site-lock.ts";
import type { PublishFlags, TargetFlags } from "./publish.ts";

export const publish = createCommand(async (context, flags: PublishFlags, name?: string) => {
  if (flags.dryRun && (flags.lock || flags.dockerfile)) {
    throw new CastleError("command/usage", {
      message: `${flags.lock ? "--lock" : "--dockerfile"} writes files and has no dry run; nothing was changed`,
      hint: "to run it, omit --dry-run and unset CASTLE_DRY_RUN",
    });
  }
  const conflict =
    (flags.pages !== undefined && !flags.lock && "--pages requires --lock") ||
    (flags.pushOnly &&
      (flags.resume || flags.autoRollback) &&
      "--push-only does not wait for a rollout, so it excludes --resume and --auto-rollback");
  if (conflict) throw new CastleError("command/usage", { message: conflict, hint: "castle publish --help" });
  const request = { ...flags, name };
  if (flags.lock) return formatLock(await lockSite(context, request));
  if (flags.dockerfile) return formatDockerFiles(await writeDockerFiles(context, request));
  if (flags.dryRun) return formatPublishPlan(await previewRelease(context, request));
  return formatReceipt(await (flags.resume ? resumeRelease : releaseSite)(context, request), context.now());
});

/** With one site, its name is optional. So a single argument such as 1a2b3c4 is a commit, and not a name. */
export const rollBack = createCommand(
  async (context, flags: TargetFlags, first?: string, second?: string) => {
    const isCommit = second === undefined && /^[0-9a-f]{7,40}$/.test(first ?? "");
    const [name, commit] = isCommit ? [undefined, first] : [first, second];
    return formatReceipt(await rollBackSite(context, { ...flags, name }, commit), context.now());
  },
);

export const showReleases = createCommand(async (context, flags: TargetFlags, name?: string) => {
  const { site, releases } = await listSiteReleases(context, { ...flags, name });
  const rows = releases.map(({ tag, digest, at, live, registry }) => [
    live ? "●" : "",
    tag,
    digest?.slice("sha256:".length, "sha256:".length + 12) ?? "",
    at ?? "never committed",
    registry,
  ]);
  return createResult({
    kind: "SiteReleases",
    data: { site: site.name, image: site.image, releases },
    text:
      rows.length === 0
        ? `${site.name} has no release yet`
        : formatTable([["", "TAG", "DIGEST", "WHEN", "REGISTRY"], ...rows]),
  });
});

function formatLock({ site, path, lock, same }: LockedSite) {
  return createResult({
    kind: "SiteLocked",
    data: { site: site.name, file: path, base: lock.base, changed: !same },
    text: same
      ? `${path} is up to date`
      : `Wrote ${path}: ${describeBuild(lock.build)}\nNext: git add castle.lock && git commit -m "Pin the site's build" && git push`,
  });
}

function describeBuild(build: SiteBuild): string {
  if (build.kind === "hugo") return "Hugo builds the pages";
  if (build.kind === "none") return `every file in ${build.output} is published`;
  return `the build is ${JSON.stringify(build.command)}, and its output ${build.output} is published`;
}

function formatDockerFiles({ site, files }: DockerFiles) {
  return createResult({
    kind: "DockerfileWritten",
    data: { site: site.name, files },
    text: files.map(({ path, changed }) => `${changed ? "Wrote" : "Up to date:"} ${path}`).join("\n"),
  });
}

function formatReceipt({ receipt, url }: Released, now: Date): ResultOf<"Released"> {
  // At run time, `manifests` also has the image's place in its file, which is not part of the document.
  const { commit, file, pushed, previous } = receipt.manifests;
  return createResult({
    kind: "Released",
    data: { ...receipt, at: now.toISOString(), manifests: { commit, file, pushed, previous }, url },
    text: summarizeReceipt(receipt, url).join("\n"),
  });
}

function summarizeReceipt(receipt: Receipt, url: string | undefined): readonly string[] {
  const tag = receipt.tag || receipt.digest;
  const { outcome, pods, milliseconds, manifests, public: publicProof } = receipt;
  const commit = manifests.commit.slice(0, 12);
  if (outcome === "pushed") return [`Pushed ${receipt.image}:${tag}; the GitOps repository is unchanged`];
  if (outcome === "committed") {
    return [
      `${tag} is committed (${commit}), not verified: there is no kubeconfig`,
      "Next: castle publish --resume, with KUBECONFIG set",
    ];
  }
  const files = pods.reduce((sum, pod) => sum + pod.files, 0);
  return [
    `${tag} is live: verified in ${pods.length} ${pods.length === 1 ? "pod" : "pods"} (${files} files compared) after ${formatElapsed(milliseconds)}`,
    ...(publicProof === undefined ? [] : [url ?? publicProof.url]),
  ];
}

/** Paths of each list in the text; -o json has all. */
const MAX_SHOWN_PATHS = 10;

function formatPublishPlan(plan: PublishPlan): ResultOf<"PublishPlan"> {
  const { tag, live, added, changed, gone, push, same, pages, bytes, unlisted } = plan;
  return createResult({
    kind: "PublishPlan",
    data: plan,
    text: [
      same ? `${tag} is already live` : `castle publish would publish ${tag}; ${live ?? "nothing"} is live`,
      `  ${formatCount(pages, "page")}, ${formatBytes(bytes)}; ${push.blobs} blobs (${formatBytes(push.bytes)}) would be pushed`,
      ...(unlisted ? ["  the live image does not list its files, so all are shown as added"] : []),
      ...formatPaths("+", added),
      ...formatPaths("~", changed),
      ...formatPaths("-", gone),
    ].join("\n"),
    exit: same ? 0 : 3,
  });
}

function formatPaths(mark: string, paths: readonly string[]): readonly string[] {
  return [
    ...paths.slice(0, MAX_SHOWN_PATHS).map((path) => `  ${mark} ${path}`),
    ...(paths.length > MAX_SHOWN_PATHS ? [`  ${mark} and ${paths.length - MAX_SHOWN_PATHS} more`] : []),
  ];
}
