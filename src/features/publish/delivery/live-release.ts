import { posix } from "node:path";
import { CastleError } from "../../../support/errors/castle-error.ts";
import {
  findImage,
  findWatchedPlaces,
  type WantedImage,
  type YamlFile,
} from "../../../clients/git/edit/image-edit.ts";
import { type ImagePlace, placeText } from "../../../clients/git/edit/image-place.ts";
import type { Tip } from "../../../clients/git/repository.ts";
import { isFile } from "../../../clients/git/tree-entry.ts";
import { isSameImage } from "../../../clients/registry/image-name.ts";
import { isMovingTag } from "../../../clients/registry/moving-tag.ts";
import { parseReleaseTag } from "../release.ts";
import { openSource, type SourceAccess } from "../source/source-repository.ts";
import type { Ancestry, Delivery } from "./delivery.ts";

/** The live release, and where the manifests name it. */
export interface LiveRelease {
  readonly place: ImagePlace;
  readonly file: YamlFile;
  /** All files that were searched. */
  readonly files: readonly YamlFile[];
  /** The placeholder page from before the first release is live. */
  readonly isPlaceholder: boolean;
  /** The release's tag; undefined for the placeholder, or if the manifest only has a digest. */
  readonly tag: string | undefined;
  readonly digest: string | undefined;
  /** The site's commit, if the tag contains it. */
  readonly commit: string | undefined;
  /** Places with an image policy of Flux for this image. */
  readonly watched: readonly ImagePlace[];
}

/** @throws CastleError gitops/image-missing, gitops/image-ambiguous, gitops/image-unwritable, publish/static-tag */
export async function readLiveRelease(
  { site, manifests }: Pick<Delivery, "site" | "manifests">,
  tip: Tip,
): Promise<LiveRelease> {
  const placeholder = manifests.isPlaceholder ?? (() => false);
  const wanted: WantedImage = {
    name: site.image,
    folder: manifests.siteFolders === undefined ? manifests.folder : undefined,
    isOurs: (name, place) => isSameImage(name, site.image) || placeholder(place),
  };
  const files = await yamlFiles(manifests, tip);
  const place = findImageInCandidates(files, wanted);
  const file = files.find(({ path }) => path === place.file);
  if (file === undefined) throw new Error(`${place.file} is missing from the files that were read`);
  const isPlaceholder = placeholder(place);
  if (!isPlaceholder) assertReleaseTag(place);
  const tag = isPlaceholder ? undefined : place.tag;
  return {
    place,
    file,
    files,
    isPlaceholder,
    tag,
    digest: isPlaceholder ? undefined : place.digest,
    // Manifests may have zeros before the first release.
    commit: /-0+$/.test(tag ?? "") ? undefined : parseReleaseTag(site.name, tag ?? ""),
    watched: findWatchedPlaces(files, wanted),
  };
}

/** Parsing all files takes seconds, and most of them cannot contain this image. */
function findImageInCandidates(files: readonly YamlFile[], wanted: WantedImage): ImagePlace {
  const names = [posix.basename(wanted.name), "placeholder"];
  const likely = files.filter(({ bytes }) => {
    const text = Buffer.from(bytes).toString("latin1");
    return /image/i.test(text) && names.some((name) => text.includes(name));
  });
  try {
    return findImage(likely, wanted);
  } catch (error) {
    // A file without an image may decide which of several places counts.
    if (!(error instanceof CastleError && /^gitops\/image-(?:missing|ambiguous)$/.test(error.code)))
      throw error;
    return findImage(files, wanted);
  }
}

async function yamlFiles(
  { repository, folder, siteFolders }: Delivery["manifests"],
  tip: Tip,
): Promise<readonly YamlFile[]> {
  const entries = (await repository.entries(tip, folder)).filter(
    (entry) =>
      isFile(entry) &&
      (siteFolders?.some((one) => entry.path.startsWith(`${one}/`)) ?? true) &&
      /(?:\.ya?ml|(?:^|\/)Kustomization)$/.test(entry.path),
  );
  const contents = await repository.contents(entries.map(({ id }) => id));
  return entries.flatMap(({ path, id }) => {
    const bytes = contents.get(id);
    return bytes === undefined ? [] : [{ path, bytes }];
  });
}

/** @throws CastleError publish/static-tag if the manifest does not name a release */
function assertReleaseTag(place: ImagePlace): void {
  const { tag, digest } = place;
  if (digest !== undefined || (tag !== undefined && !isMovingTag(tag))) return;
  const why = tag === undefined ? "no tag at all, which means latest" : `the static tag ${tag}`;
  throw new CastleError("publish/static-tag", {
    message: `${placeText(place)} has ${why}: the running release is unknown, so no rollback can restore it`,
    hint: "append the running image's digest to it, as @sha256:… (the imageID in kubectl get pods -o yaml), then commit, push, and publish again",
    details: { file: place.file, line: place.line },
  });
}

/**
 * Publications only go forward: the new commit must contain the live one.
 * @param live commit of the live release; undefined: no release yet
 * @throws CastleError publish/ancestor, publish/diverged
 */
export async function assertForward(
  commit: string,
  live: string | undefined,
  ancestry: Ancestry,
): Promise<void> {
  if (live === undefined || commit.startsWith(live)) return;
  if ((await ancestry(commit, live)) === "ancestor") {
    throw new CastleError("publish/ancestor", {
      message: `${commit.slice(0, 12)} is older than the live commit ${live}, so this is a rollback`,
      hint: `castle rollback SITE ${commit.slice(0, 12)}`,
      details: { commit, live },
    });
  }
  const way = await ancestry(live, commit);
  // Another pipeline's tag may look like a commit, and be a date or a build number: blog-20260131. castle's has 12 digits.
  if (way === "ancestor" || (way === "unknown" && /^(?:20\d{10}|\d{7,11}|\d{13,})$/.test(live))) return;
  throw new CastleError("publish/diverged", {
    message:
      way === "unknown"
        ? `${live} is live, but that commit is not in the site's repository: publishing ${commit.slice(0, 12)} might undo it`
        : `${live} is live and is not contained in ${commit.slice(0, 12)}: publishing would undo it`,
    hint:
      way === "unknown"
        ? "git fetch --all in the site's repository; if that commit no longer exists, castle rollback to a known release, or replace the live tag in the manifest with its digest (IMAGE@sha256:…); then publish"
        : `git merge ${live}, push, and publish again`,
    details: { commit, live },
  });
}

/** Compares commits in the site's repository. */
export function createAncestryQuery(access: SourceAccess): Ancestry {
  const opened = openSource(access);
  opened.catch(() => {});
  return async (one, other) => {
    const { git } = await opened;
    const known = await Promise.all(
      [one, other].map((digits) => git.call(["rev-parse", "-q", "--verify", `${digits}^{commit}`])),
    );
    if (known.some(({ exitCode }) => exitCode !== 0)) return "unknown";
    const { exitCode } = await git.call(["merge-base", "--is-ancestor", one, other]);
    return exitCode === 0 ? "ancestor" : "other";
  };
}
