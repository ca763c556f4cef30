import pMap from "p-map";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { findImage } from "../../clients/git/edit/image-edit.ts";
import { type FileCommit, findTrailer } from "../../clients/git/file-history.ts";
import type { Tip } from "../../clients/git/repository.ts";
import { isSameImage, splitReference } from "../../clients/registry/image-name.ts";
import { tryCall } from "../../support/try-call.ts";
import type { Delivery, ReleaseName } from "./delivery/delivery.ts";
import { type LiveRelease, readLiveRelease } from "./delivery/live-release.ts";
import { TRAILERS } from "./delivery/manifest-commit.ts";
import { parseReleaseTag } from "./release.ts";
import type { KnownRelease } from "./documents.ts";

type ImageVersion = Pick<LiveRelease, "tag" | "digest">;

/** An image that was live according to the history of the manifests, whoever committed it. */
export interface PastRelease {
  /** The site's commit: forty digits, as many as its tag has, or none. */
  readonly commit: string;
  /** Empty if the manifests had only its digest. */
  readonly tag: string;
  /** Undefined if the manifests had only its tag. */
  readonly digest: string | undefined;
  /** Its first commit in the manifests, and the time of that in ISO 8601. */
  readonly revision: string;
  readonly at: string;
  /** The release that it replaced when it was published; undefined for the first one. */
  readonly before: ImageVersion | undefined;
}

export interface ReleaseHistory {
  readonly tip: Tip;
  readonly live: LiveRelease;
  /** In order of their first commit, oldest first, each once. */
  readonly releases: readonly PastRelease[];
}

/** @param seen a tip that was fetched a moment ago @throws CastleError gitops/… */
export async function readReleaseHistory(
  delivery: Pick<Delivery, "site" | "manifests">,
  seen?: Tip,
): Promise<ReleaseHistory> {
  const { repository } = delivery.manifests;
  const tip = seen ?? (await repository.fetchTip());
  const live = await readLiveRelease(delivery, tip);
  return {
    tip,
    live,
    releases: await readReleases(delivery, tip, live.place.file),
  };
}

/** Follows the image from file to file. @param later commits after the tip, of the files that it has moved to */
async function readReleases(
  delivery: Pick<Delivery, "site" | "manifests">,
  tip: Tip,
  file: string,
  later: readonly FileCommit[] = [],
): Promise<readonly PastRelease[]> {
  const { repository } = delivery.manifests;
  const past = [...later, ...(await repository.fileHistory(tip, file))];
  const releases = collectReleases(
    delivery.site,
    past,
    await repository.contents(past.map(({ blob }) => blob)),
  );
  const [first] = releases;
  const index = past.findIndex(({ commit }) => commit === first?.revision);
  const added = past[index];
  // A digest that castle has not committed to this file may come from another one.
  if (first?.digest === undefined || added === undefined || findTrailer(added, TRAILERS.site))
    return releases;
  const parent = { commit: `${added.commit}^` };
  const earlier = (await readLiveRelease(delivery, parent).catch(ignoreFailure))?.place.file ?? file;
  return earlier === file ? releases : readReleases(delivery, parent, earlier, past.slice(0, index + 1));
}

/** @param past newest first @param contents of the file, by blob */
export function collectReleases(
  site: Pick<Delivery["site"], "name" | "image">,
  past: readonly FileCommit[],
  contents: ReadonlyMap<string, Uint8Array>,
): readonly PastRelease[] {
  const releases: PastRelease[] = [];
  let before: PastRelease | undefined;
  for (const change of past.toReversed()) {
    const found = parseRelease(site, change, contents.get(change.blob));
    if (found === undefined) continue;
    const known = findRelease(releases, found);
    const isPublished = known !== before && change.message.startsWith(`${site.name}: release `);
    // The last digest counts: a manual commit may have none, and an image that the registry lost is built again.
    before =
      known === undefined
        ? { ...found, revision: change.commit, at: change.at, before }
        : { ...known, digest: found.digest ?? known.digest, ...(isPublished ? { before } : {}) };
    releases[known === undefined ? releases.length : releases.indexOf(known)] = before;
  }
  return releases;
}

function findRelease(releases: readonly PastRelease[], { tag = "", digest }: ImageVersion) {
  return releases.find((one) =>
    tag === "" ? digest !== undefined && one.digest === digest : one.tag === tag,
  );
}

/**
 * Finds the release that the live one replaced when it was new, instead of the one that was live last. So after two
 * bad releases in a row, a rollback skips both, and two rollbacks go back two releases instead of back and forth.
 */
export function findPreviousRelease({
  releases,
  live,
}: Pick<ReleaseHistory, "releases"> & {
  readonly live: ImageVersion;
}): PastRelease | undefined {
  const before = findRelease(releases, live)?.before;
  return before && findRelease(releases, before);
}

/** The release that a commit names in its trailers, else the site's image in its version of the file. */
function parseRelease(
  { name, image }: Pick<Delivery["site"], "name" | "image">,
  change: FileCommit,
  bytes: Uint8Array = new Uint8Array(),
): Pick<PastRelease, "commit" | "tag" | "digest"> | undefined {
  const isOwn = findTrailer(change, TRAILERS.site) === name;
  const { tag = "", digest } = isOwn
    ? splitReference(`${findTrailer(change, TRAILERS.image)}@${findTrailer(change, TRAILERS.digest)}`)
    : (tryCall(() => findImage([{ path: "", bytes }], { name, isOurs: (one) => isSameImage(one, image) })) ??
      {});
  // Other pipelines put the commit anywhere in the tag: blog-41-COMMIT, sha-COMMIT, main-COMMIT-TIME.
  const digits =
    parseReleaseTag(name, tag) ?? /(?<![a-z\d])(?=\d*[a-f])[\da-f]{7,40}(?![a-z\d])/.exec(tag)?.[0] ?? "";
  if (/^0+$/.test(digits) || (tag === "" && digest === undefined)) return undefined;
  return { commit: (isOwn ? findTrailer(change, TRAILERS.source) : undefined) ?? digits, tag, digest };
}

/** Other pipelines may move their tags, so the digest counts for their images. */
function readDigest(
  { registry, image, site }: Pick<Delivery, "registry" | "image" | "site">,
  { tag, digest = tag }: Pick<PastRelease, "tag" | "digest">,
): Promise<string | undefined> {
  return registry.digest(image.repository, parseReleaseTag(site.name, tag) === undefined ? digest : tag);
}

/** Checks that the registry still has the image that Git's history names. */
export async function resolvePastRelease(delivery: Delivery, past: PastRelease): Promise<ReleaseName> {
  const { registry, image } = delivery;
  const { commit, tag, digest } = past;
  const found = await readDigest(delivery, past);
  if (found === undefined) {
    throw new CastleError("publish/digest-changed", {
      message: `${registry.host} no longer has ${image.repository}:${tag || digest}`,
      hint: `restore its content in a new commit and publish that, or choose another release: castle releases`,
    });
  }
  // Releases from before castle have no recorded digest.
  if (found === (digest ?? found)) return { commit, tag, digest: found };
  throw new CastleError("publish/digest-changed", {
    message: `${image.repository}:${tag} is ${found} in the registry but ${digest} in the GitOps history: it was overwritten`,
    hint: "castle releases shows which releases are intact",
    details: { tag, found, recorded: digest },
  });
}

/** Only the newest tags are checked. */
const MAX_TAGS = 50;
/** Requests in parallel. */
const MAX_PARALLEL_REQUESTS = 8;

/**
 * Lists a site's releases from Git's history and the registry, newest first. Releases that were pushed but never
 * committed come last.
 * @throws CastleError gitops/…, image/registry-*
 */
export async function listReleases(
  delivery: Pick<Delivery, "site" | "manifests" | "registry" | "image" | "signal">,
): Promise<readonly KnownRelease[]> {
  const { registry, image, site } = delivery;
  const [history, tags] = await Promise.all([readReleaseHistory(delivery), registry.tags(image.repository)]);
  const past = history.releases.toReversed().slice(0, MAX_TAGS);
  const known = new Set(history.releases.map(({ tag }) => tag));
  const uncommitted = tags
    .filter((tag) => !known.has(tag) && parseReleaseTag(site.name, tag) !== undefined)
    .slice(0, MAX_TAGS)
    .map((tag) => ({ tag, commit: parseReleaseTag(site.name, tag) ?? "", digest: undefined, at: undefined }));
  const live = findRelease(history.releases, history.live);
  return pMap(
    [...past, ...uncommitted],
    async (release) => {
      const found = await readDigest(delivery, release);
      const { tag, commit, digest = found, at } = release;
      const state = found === undefined ? "gone" : found === digest ? "there" : "changed";
      return { tag, commit, digest, at, live: release === live, registry: state };
    },
    { concurrency: MAX_PARALLEL_REQUESTS },
  );
}
