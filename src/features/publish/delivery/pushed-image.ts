import { CastleError } from "../../../support/errors/castle-error.ts";
import { readReleaseHistory } from "../history.ts";
import { type PackedRelease, releaseAnnotations, type ReleaseFile } from "../release.ts";
import { formatPaths } from "../source/source-problem.ts";
import type { Delivery, ReleaseName } from "./delivery.ts";
import { annotationsOf, readReleaseFacts, type ReleaseFacts } from "./release-facts.ts";

/** Annotations that are equal in all builds of a commit. */
const IDENTITY = [
  releaseAnnotations.layout,
  "org.opencontainers.image.revision",
  "org.opencontainers.image.title",
  "org.opencontainers.image.base.digest",
];

/**
 * Accepts the image under a release's tag in place of the one just built, because many sites do not build to the same
 * bytes twice.
 * @param digest of the image under the tag
 * @throws CastleError publish/tag-taken unless it is castle's build of the same commit
 */
export async function adoptPushedImage(
  delivery: Delivery,
  built: PackedRelease,
  digest: string,
): Promise<{ readonly facts: ReleaseFacts; readonly warnings: readonly string[] }> {
  const { commit, tag } = built;
  const conflict = await findConflict(delivery, built, digest);
  if (conflict !== undefined)
    throw tagTakenError(
      `${delivery.site.image}:${tag}`,
      { tag, found: digest, built: built.digest },
      conflict,
    );
  const facts = await readReleaseFacts(delivery, { commit, tag, digest });
  const paths = Object.values(compareFiles(facts.files, built.files)).flat();
  const difference = paths.length === 0 ? "" : ` A new build differs in ${formatPaths(paths)}.`;
  const message = `Using the image already pushed as ${tag}.${difference} To publish a new build, create a new commit`;
  delivery.report({ type: "warning", message });
  return { facts, warnings: [message] };
}

export function tagTakenError(
  image: string,
  details: Record<"tag" | "found" | "built", string>,
  why: string,
): CastleError {
  return new CastleError("publish/tag-taken", {
    message: `${image} already exists in the registry as ${details.found}, ${why}`,
    hint: 'castle never overwrites a tag; to get a new one: git commit --allow-empty -m "Publish again" && git push',
    details,
  });
}

async function findConflict(
  delivery: Delivery,
  built: PackedRelease,
  digest: string,
): Promise<string | undefined> {
  const { registry, image } = delivery;
  const { sbom, selection } = releaseAnnotations;
  const found = annotationsOf((await registry.manifest(image.repository, digest)).bytes);
  const differs = (key: string) => found[key] !== built.annotations[key];
  if (found[sbom] === undefined || IDENTITY.some(differs))
    return "which castle did not build from this commit";
  if (differs(selection) && differs(sbom)) {
    return "which has other files and may come from a different source folder or skipSubmodules";
  }
  // Annotations can be copied, so a digest in Git takes precedence, unless the registry has lost that image.
  const { releases } = await readReleaseHistory(delivery);
  const recorded = releases.find(({ tag }) => tag === built.tag)?.digest ?? digest;
  if (recorded === digest || (await registry.digest(image.repository, recorded)) === undefined)
    return undefined;
  return `but it was released as ${recorded}: the tag was overwritten`;
}

/**
 * Registries cannot lock a tag. If concurrent runs both wrote it, only the last writer may replace the other's commit.
 * @throws CastleError publish/superseded
 */
export async function assertStillTagged(
  { registry, image }: Delivery,
  { tag, digest }: ReleaseName,
): Promise<void> {
  if ((await registry.digest(image.repository, tag)) === digest) return;
  throw new CastleError("publish/superseded", {
    message: `A concurrent run published its own build of ${tag}`,
    hint: "to verify it: castle publish --resume",
  });
}

export function compareFiles(
  before: readonly ReleaseFile[],
  after: readonly ReleaseFile[],
): Record<"added" | "changed" | "gone", readonly string[]> {
  const old = new Map(before.map(({ path, sha256 }) => [path, sha256]));
  const fresh = new Set(after.map(({ path }) => path));
  return {
    added: after.filter(({ path }) => !old.has(path)).map(({ path }) => path),
    changed: after
      .filter(({ path, sha256 }) => old.has(path) && old.get(path) !== sha256)
      .map(({ path }) => path),
    gone: before.filter(({ path }) => !fresh.has(path)).map(({ path }) => path),
  };
}
