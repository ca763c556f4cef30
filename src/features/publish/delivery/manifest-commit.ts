import { CastleError } from "../../../support/errors/castle-error.ts";
import { commitToTip, type Plan } from "../../../clients/git/commit-to-tip.ts";
import { assertNotAutomated, showsRelease, writeImage } from "../../../clients/git/edit/image-edit.ts";
import { recordEdit } from "../../../clients/git/folder-record.ts";
import type { Tip } from "../../../clients/git/repository.ts";
import type { Delivery, ReleaseName } from "./delivery.ts";
import { type LiveRelease, readLiveRelease } from "./live-release.ts";
import { type DeliveryRun, GITOPS_STEP } from "./run.ts";

interface CommitRequest {
  readonly release: ReleaseName;
  readonly kind: "publish" | "rollback";
  /** First line of the site's commit message. */
  readonly subject?: string | undefined;
  /** Checks whether the release may replace the live one, for every new tip. @throws CastleError */
  readonly guard: (live: LiveRelease) => Promise<void>;
  /** The manifests' last commit and its live release, if they were read a moment ago. */
  readonly known?: { readonly tip: Tip; readonly live: LiveRelease } | undefined;
}

export interface ManifestCommit {
  /** The commit of the manifests that names the release. */
  readonly commit: string;
  /** The replaced release; undefined if there was none, or if it was this one. */
  readonly previous?: string | undefined;
  /** False if the manifests named the release already. */
  readonly pushed: boolean;
  readonly file: string;
  readonly place: LiveRelease["place"];
}

/** Trailers that identify a release in Git's history. */
export const TRAILERS = {
  site: "Castle-Site",
  source: "Castle-Source",
  image: "Castle-Image",
  digest: "Castle-Digest",
  previous: "Castle-Previous",
} as const;

/**
 * Commits the release to the manifests, on top of whatever tip the branch has. Only this step makes it live.
 * @throws CastleError gitops/…, publish/…
 */
export async function commitRelease(delivery: Delivery, request: CommitRequest): Promise<ManifestCommit> {
  const { manifests, site } = delivery;
  const { release } = request;
  let seen: LiveRelease | undefined;
  const plan = async (tip: Tip): Promise<Plan<never>> => {
    const live = tip === request.known?.tip ? request.known.live : await readLiveRelease(delivery, tip);
    seen = live;
    if (showsRelease(live.place, release)) return { kind: "unchanged" };
    assertNotAutomated(live.place);
    await request.guard(live);
    const content = writeImage(live.file, live.place, release, live.isPlaceholder ? site.image : undefined);
    const { path, bytes: before } = live.file;
    // castle's generated folder records what castle has written, which includes this edit.
    const record = await recordEdit(manifests.repository, tip, { path, before, after: content });
    const files = new Map([[path, content], ...record]);
    return { kind: "change", change: { files, message: commitMessage(site, request, live) } };
  };
  const outcome = await commitToTip(manifests.repository, plan, request.known?.tip);
  if (outcome.kind === "refused") throw outcome.reason;
  if (seen === undefined || outcome.commit === undefined) {
    throw new CastleError("gitops/image-missing", {
      message: `${manifests.repository.remote.url} is empty: no manifest references the image ${site.image}`,
      hint: "commit a manifest that runs this image to the GitOps repository",
    });
  }
  return {
    commit: outcome.commit,
    previous: outcome.kind === "pushed" ? releaseLabel(seen) : undefined,
    pushed: outcome.kind === "pushed",
    file: seen.place.file,
    place: seen.place,
  };
}

function commitMessage(
  { name, image }: Delivery["site"],
  { release, kind, subject }: CommitRequest,
  live: LiveRelease,
): string {
  const { commit, tag, digest } = release;
  const title = kind === "publish" ? `${name}: release ${tag}` : `${name}: back to ${tag || digest}`;
  const about = !subject ? "" : `${subject.replaceAll(/\s+/g, " ").slice(0, 200)}\n\n`;
  const trailers = [
    `${TRAILERS.site}: ${name}`,
    ...(commit === "" ? [] : [`${TRAILERS.source}: ${commit}`]),
    `${TRAILERS.image}: ${image}${tag === "" ? "" : ":"}${tag}`,
    `${TRAILERS.digest}: ${digest}`,
    `${TRAILERS.previous}: ${releaseLabel(live) ?? "none"}`,
  ];
  return `${title}\n\n${about}${trailers.join("\n")}\n`;
}

function releaseLabel({ tag, digest }: LiveRelease): string | undefined {
  if (tag === undefined) return digest;
  return digest === undefined ? tag : `${tag}@${digest}`;
}

/** Commits the release as a phase of the run, and records the commit in its progress. */
export async function runCommitPhase(
  delivery: Delivery,
  run: DeliveryRun,
  request: CommitRequest,
): Promise<ManifestCommit> {
  const committed = await run.phase(GITOPS_STEP, async () => {
    const done = await commitRelease(delivery, request);
    return { ...done, detail: done.pushed ? `commit ${done.commit.slice(0, 12)}` : "already up to date" };
  });
  run.progress.committed = committed.commit;
  return committed;
}
