import type { ReleaseFile } from "../release.ts";

/** Files to compare in each pod and at the public URL. */
const MAX_SAMPLED_FILES = 8;
/** Small text files are enough to identify a release; a video would take too long. */
const SAMPLED_FILE_NAMES = /\.(?:html?|css|js|txt)$/;
/** Bytes that load quickly on a slow connection. Files that are only known from the registry have 0. */
const MAX_SAMPLED_BYTES = 64 * 1024;

/**
 * Selects the files to compare: the home page, and small texts spread evenly over the site. The selection is the same
 * for every server. Leaves out files without a URL: the 404 page and hidden ones.
 */
export function sampleFiles(files: readonly ReleaseFile[]): readonly ReleaseFile[] {
  const served = files.filter(({ path }) => path !== "404.html" && !/(?:^|\/)\.(?!well-known\/)/.test(path));
  const home = findHomePage(served);
  const rest = served.filter(
    (file) => file !== home && SAMPLED_FILE_NAMES.test(file.path) && file.bytes <= MAX_SAMPLED_BYTES,
  );
  const step = Math.max(1, rest.length / (MAX_SAMPLED_FILES - 1));
  const spread = Array.from(
    { length: Math.min(rest.length, MAX_SAMPLED_FILES - 1) },
    (_, index) => rest[Math.floor(index * step)],
  );
  return [home, ...spread].filter((file) => file !== undefined);
}

function depth({ path }: ReleaseFile): number {
  return path.split("/").length;
}

/** The home page, at the host's root or in the site's folder. */
export function findHomePage(files: readonly ReleaseFile[]): ReleaseFile | undefined {
  return files
    .filter(({ path }) => /(?:^|\/)index\.html$/.test(path))
    .toSorted((one, other) => depth(one) - depth(other))[0];
}

/** The path in the URL; an index page has its folder's path. */
export function toUrlPath(path: string): string {
  const encoded = path.split("/").map(encodeURIComponent).join("/");
  return `/${encoded.replace(/(^|\/)index\.html$/, "$1")}`;
}
