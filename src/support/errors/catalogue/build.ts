import type { CatalogueEntry } from "../exit-code.ts";

/** From the exported commit to the packed image. Nothing has left the machine yet. */
export const buildErrors = {
  "build/hugo-missing": { exit: 20, meaning: "The Hugo version in castle.lock is not installed." },
  "build/failed": { exit: 20, meaning: "The site's build command failed." },
  "build/timed-out": { exit: 20, meaning: "The site's build command timed out." },
  "build/no-pages": { exit: 20, meaning: "The build produced no pages." },
  "build/pages-halved": {
    exit: 20,
    meaning: "The release has at most half as many pages as the live site.",
  },
  "build/base-url": {
    exit: 20,
    meaning: "The site's pages link to a different address than the one it is served from.",
  },
  "build/unpublished-page": { exit: 20, meaning: "The output contains a draft, future or expired page." },
  "build/secret": { exit: 20, meaning: "A file that would be published contains a secret." },
  "build/hidden-file": { exit: 20, meaning: "A page has a hidden file name, so it would not be served." },
  "build/unsafe-file": {
    exit: 20,
    meaning: "The output contains a symlink that points outside the site, a device or a setuid file.",
  },
  "build/case-collision": {
    exit: 20,
    meaning: "Two file names in the output differ only in case.",
  },
  "build/machine-path": {
    exit: 20,
    meaning: "The output contains a local path, so it would differ on other machines.",
  },
  "build/dockerfile-exists": {
    exit: 20,
    meaning: "A Dockerfile or .dockerignore that castle did not create already exists.",
  },
  "build/base": { exit: 20, meaning: "The base image is not supported." },
} as const satisfies Record<string, CatalogueEntry>;
