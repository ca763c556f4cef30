import type { Descriptor } from "../../clients/registry/descriptor.ts";
import type { SiteBuild } from "../../formats/site-lock.ts";

/** The types in this file describe a release. The build produces them, and the delivery uses them. */
export interface SourceFacts {
  /** The site's folder. */
  readonly folder: string;
  /** Its path in the repository, with a trailing slash; undefined for the root. */
  readonly prefix?: string;
  /** Forty hex digits. */
  readonly commit: string;
  /** The committer's time, ISO 8601 in UTC to the second. */
  readonly committedAt: string;
  /** First line of the commit's message. */
  readonly subject: string;
  readonly branch: string;
  readonly upstream: { readonly remote: string; readonly url: string; readonly branch: string };
  /** Size of all files of the commit, with submodules and Git LFS. */
  readonly bytes: number;
  /** Submodules to leave out, as paths from the site's folder. */
  readonly skipSubmodules?: readonly string[] | undefined;
  /** Harmless oddities, a sentence each. */
  readonly warnings: readonly string[];
}

/** One file that the release serves. */
export interface ReleaseFile {
  /** As in a URL, without the leading slash: `posts/quorum/index.html`. */
  readonly path: string;
  /** Hex, of the uncompressed content. */
  readonly sha256: string;
  readonly bytes: number;
}

/** From bottom to top: server, its configuration with the release's name, files with a fingerprint, all others. */
export type LayerKind = "base" | "config" | "assets" | "html";

export interface ReleaseLayer extends Descriptor {
  readonly kind: LayerKind;
  /** Digest of the tar itself. */
  readonly diffId: string;
  /** Reused from the cache of an earlier release. */
  readonly reused: boolean;
}

/** The image of a commit, as an OCI layout on disk. */
export interface PackedRelease {
  readonly commit: string;
  /** `SITE-SHORTCOMMIT`; `/healthz` returns it, and every response has it in the header `Castle-Release`. */
  readonly tag: string;
  /** Of the image's manifest: `sha256:…`. */
  readonly digest: string;
  /** Folder of the OCI layout, with the blobs of the SBOM. */
  readonly layout: string;
  /** OCI layout of the base image, which is pushed with the release so that every machine can build on it. */
  readonly base: string;
  readonly layers: readonly ReleaseLayer[];
  /** Sorted by path. */
  readonly files: readonly ReleaseFile[];
  /** How many of them are pages (`.html`). */
  readonly pages: number;
  /** Annotations of the manifest and its config: `org.opencontainers.image.*` and castle's own. */
  readonly annotations: Readonly<Record<string, string>>;
  /** Manifest of the SPDX document, an artifact whose `subject` is the image; its blobs are `sbomBlobs`. */
  readonly sbom: Descriptor;
  readonly sbomBlobs: readonly Descriptor[];
  /** Problems of the pages that do not prevent a publication, a message each. */
  readonly warnings: readonly string[];
  /** The ports that it listens on, starting with castle's own. */
  readonly ports: readonly number[];
  /** Those below 1024 that castle.lock adds to the base image's. */
  readonly lowPorts: readonly number[];
}

/** Castle's own annotations on the image's manifest, for readers that only have the registry. */
export const releaseAnnotations = {
  pages: "castle.release.pages",
  /** Digest of the SPDX document: one blob, readable without the referrers' API, with every file's hash. */
  sbom: "castle.release.sbom",
  layout: "castle.release.layout",
  /** Hash of the source folder and `skipSubmodules`. Absent for a whole repository, and in older images. */
  selection: "castle.release.source-selection",
} as const;

/** Digits of the commit in a tag. A fixed number, because Git's short form grows with the repository. */
const SHORT_COMMIT = 12;

export function releaseTag(site: string, commit: string): string {
  return `${site}-${commit.slice(0, SHORT_COMMIT)}`;
}

/** A second tag that Flux's image policies can sort: `SITE-UNIXTIME-COMMIT`, with the commit's time. */
export function sortableTag(site: string, { commit, committedAt }: SourceFacts): string {
  return releaseTag(`${site}-${Date.parse(committedAt) / 1000}`, commit);
}

/** The commit's digits in a tag of this site. Earlier releases have seven. Undefined: not a tag of this site. */
export function parseReleaseTag(site: string, tag: string): string | undefined {
  if (!tag.startsWith(`${site}-`)) return undefined;
  const digits = tag.slice(site.length + 1);
  return /^[0-9a-f]{7,40}$/.test(digits) ? digits : undefined;
}

/** Whether the site's whole folder is published as it is. */
export function publishesRoot(build: SiteBuild): boolean {
  return build.kind === "none" && /^[./]+$/.test(build.output);
}
