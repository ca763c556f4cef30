/**
 * Files of other hosts, Git and desktop systems that no visitor needs. In lower case, because some file systems ignore
 * case.
 */
const IGNORED_FILES = [
  ".ds_store",
  ".directory",
  ".editorconfig",
  ".gitattributes",
  ".gitignore",
  ".gitkeep",
  ".gitmodules",
  ".hugo_build.lock",
  ".keep",
  ".localized",
  ".nojekyll",
  ".placeholder",
  "__macosx",
  "desktop.ini",
  "ehthumbs.db",
  "thumbs.db",
];
/** Those whose names do not begin with a dot. */
export const VISIBLE_IGNORED_FILES = IGNORED_FILES.filter((name) => !name.startsWith("."));

export function isIgnoredFile(name: string): boolean {
  // macOS stores extra attributes of NAME in "._NAME" on other file systems.
  return IGNORED_FILES.includes(name.toLowerCase()) || name.startsWith("._");
}

/** Settings of Netlify and Cloudflare Pages, at the top of the output. */
export const HOST_FILES = ["_headers", "_redirects"];

/** Files at the top of a repository for Git, people and other builders. */
export const REPOSITORY_FILES: ReadonlySet<string> = new Set([
  ".dockerignore",
  ".forgejo",
  ".git",
  ".gitattributes",
  ".github",
  ".gitignore",
  ".gitmodules",
  "Dockerfile",
  "castle.lock",
]);
