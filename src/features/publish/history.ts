import { CastleError } from "../../support/errors/castle-error.ts";
import { type FileCommit, findTrailer } from "../../clients/git/file-history.ts";
import type { Tip } from "../../clients/git/repository.ts";
import { mapLimit } from "../../support/map-limit.ts";
import type { Delivery, ReleaseName } from "./delivery/delivery.ts";
import { ignorePlaceholderCommit, type LiveRelease, readLiveRelease } from "./delivery/live-release.ts";
import { TRAILERS } from "./delivery/manifest-commit.ts";
import { parseReleaseTag } from "./release.ts";
import type { KnownRelease } from "./documents.ts";

/** A release in the history of the manifests. */
export interface PastRelease {
  /** The site's commit: forty digits, or as many as its tag has. */
  readonly commit: string;
  readonly tag: string;
  /** Undefined for releases that were committed manually. */
  readonly digest: string | undefined;
  /** Time of its first commit in the manifests, ISO 8601. */
  readonly at: string;
  /** Tag of the release that it replaced then; undefined for the first one. */
  readonly before: string | undefined;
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
  const past = await repository.fileHistory(tip, live.place.file);
  return { tip, live, releases: collectReleases(delivery.site.name, past) };
}

/** @param past newest first */
export function collectReleases(site: string, past: readonly FileCommit[]): readonly PastRelease[] {
  const releases = new Map<string, PastRelease>();
  let before: string | undefined;
  for (const release of past.toReversed().flatMap((commit) => parseReleases(site, commit))) {
    const { tag, digest } = release;
    const known = releases.get(tag);
    // The last digest counts: a manual commit may have none, and an image that the registry lost is built again.
    if (known === undefined) releases.set(tag, { ...release, before });
    else if (digest !== undefined) releases.set(tag, { ...known, digest });
    before = tag;
  }
  return [...releases.values()];
}

/**
 * Finds the release that the live one replaced when it was new, instead of the one that was live last. So after two
 * bad releases in a row, a rollback skips both, and two rollbacks go back two releases instead of back and forth.
 */
export function findPreviousRelease({
  releases,
  live,
}: Pick<ReleaseHistory, "releases"> & {
  readonly live: Pick<LiveRelease, "tag" | "digest">;
}): PastRelease | undefined {
  const current = releases.find(({ tag, digest }) =>
    live.tag === undefined ? digest !== undefined && digest === live.digest : tag === live.tag,
  );
  return releases.find(({ tag }) => tag === current?.before);
}

/** The releases that a commit names, in its trailers or in its added lines. */
function parseReleases(site: string, past: FileCommit): readonly Omit<PastRelease, "before">[] {
  const { at, added } = past;
  const [digest, source] = [findTrailer(past, TRAILERS.digest), findTrailer(past, TRAILERS.source)];
  if (findTrailer(past, TRAILERS.site) === site && digest !== undefined && source !== undefined) {
    const image = findTrailer(past, TRAILERS.image) ?? "";
    return [{ commit: source, tag: image.slice(image.lastIndexOf(":") + 1), digest, at }];
  }
  const digests = [...new Set(added.flatMap((line) => line.match(/sha256:[0-9a-f]{64}/g) ?? []))];
  const tags = added.flatMap((line) => line.match(/[\w][\w.-]{0,127}-[0-9a-f]{7,40}(?![0-9a-f])/g) ?? []);
  return [...new Set(tags)].flatMap((tag) => {
    const commit = ignorePlaceholderCommit(parseReleaseTag(site, tag));
    if (commit === undefined) return [];
    return [{ commit, tag, at, digest: tags.length === 1 && digests.length === 1 ? digests[0] : undefined }];
  });
}

/** Checks that the registry still has the image that Git's history names. */
export async function resolvePastRelease(
  { registry, image }: Delivery,
  { commit, tag, digest }: PastRelease,
): Promise<ReleaseName> {
  const found = await registry.digest(image.repository, tag);
  if (digest !== undefined && found === digest) return { commit, tag, digest };
  if (found === undefined) {
    throw new CastleError("publish/digest-changed", {
      message: `${registry.host} no longer has ${image.repository}:${tag}`,
      hint: `restore its content in a new commit and publish that, or choose another release: castle releases`,
    });
  }
  // Releases from before castle have no recorded digest.
  if (digest === undefined) return { commit, tag, digest: found };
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
    .slice(0, MAX_TAGS);
  const queriedTags = [...past.map(({ tag }) => tag), ...uncommitted];
  const digests = new Map(
    await mapLimit(
      queriedTags,
      MAX_PARALLEL_REQUESTS,
      async (tag) => [tag, await registry.digest(image.repository, tag)] as const,
    ),
  );
  return [
    ...past.map(({ tag, commit, digest, at }) => ({
      tag,
      commit,
      digest: digest ?? digests.get(tag),
      at,
      live: tag === history.live.tag,
      registry: compareDigests(digests.get(tag), digest),
    })),
    ...uncommitted.map((tag) => ({
      tag,
      commit: parseReleaseTag(site.name, tag) ?? "",
      digest: digests.get(tag),
      at: undefined,
      live: false,
      registry: "there" as const,
    })),
  ];
}

function compareDigests(found: string | undefined, recorded: string | undefined): KnownRelease["registry"] {
  if (found === undefined) return "gone";
  return recorded === undefined || found === recorded ? "there" : "changed";
}
