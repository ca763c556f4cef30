import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { join, posix } from "node:path";
import { listParentFolders } from "../../../clients/git/tree-entry.ts";
import { byBytes } from "../../../clients/registry/tree-entries.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { ErrorCode } from "../../../support/errors/catalogue.ts";
import { sha1 } from "../../../support/sha1.ts";
import { sha256 } from "../../../support/sha256.ts";
import { sniffMediaType } from "../pack/media-types.ts";
import type { ReleaseFile } from "../release.ts";
import { formatPaths } from "../source/source-problem.ts";
import { HOST_FILES, isIgnoredFile } from "./output-rules.ts";
import { findSecrets, hasCredentialName, SECRET_FILE_RULE } from "./secret-rules.ts";

export interface OutputFile extends ReleaseFile {
  /** Hex; SPDX identifies files by it. */
  readonly sha1: string;
  /** Media type, if only the content shows it. */
  readonly sniffedType?: string | undefined;
}

/** The checked output of a site's program, sorted by path in byte order. */
export interface OutputTree {
  readonly folder: string;
  readonly files: readonly OutputFile[];
  /** Links with a target inside the site. */
  readonly links: FoundOutput["links"];
  /** Warnings about files that were left out, and about folders that differ only in case. */
  readonly warnings: readonly string[];
}

interface OutputOptions {
  readonly folder: string;
  /** The subfolder that the site was moved into for its base URL. Paths in the other options may omit it. */
  readonly prefix?: string;
  /** Paths of this machine that must not appear in a page. */
  readonly machinePaths: readonly string[];
  /** "PATH: RULE" for findings that are not secrets. */
  readonly notSecret?: readonly string[];
  /** Top-level names that belong to the repository and not to the site. */
  readonly leftOut?: ReadonlySet<string>;
}

/**
 * Lists, hashes and checks the files to publish. Synchronous, because for thousands of small files, waiting would take
 * longer than reading.
 * @throws CastleError build/secret, build/hidden-file, build/unsafe-file, build/case-collision, build/machine-path
 */
export function readOutput(options: OutputOptions): OutputTree {
  const { folder, machinePaths } = options;
  const found: FoundOutput = { files: [], links: [], hidden: [], problems: [] };
  // A missing folder is reported later, as a site without pages.
  if (existsSync(folder)) walkFolder(options, "", found);
  const hostFiles = found.files.filter((path) => HOST_FILES.includes(stripPrefix(options, path)));
  found.files = found.files.filter((path) => !hostFiles.includes(path));
  addLinkedHiddenPages(options, found);
  for (const path of found.hidden) checkHiddenEntry(options, path, found);
  const redirects = new Set<string>();
  const files = found.files.map((path): OutputFile => {
    const content = readFileSync(join(folder, path));
    if (isRedirect(path, content)) redirects.add(path);
    found.problems.push(...toSecretProblems(options, path, findSecrets(path, content)));
    if (machinePaths.some((name) => content.includes(name))) {
      found.problems.push({ code: "build/machine-path", path, why: "contains the path of its build folder" });
    }
    const sniffedType = sniffMediaType(path, content);
    return { path, sha256: sha256(content), sha1: sha1(content), bytes: content.byteLength, sniffedType };
  });
  // A redirect may differ from its target in case only: both lead to the same page.
  const own = found.files.filter((path) => !redirects.has(path));
  const { problems, folders } = findCollisions([...own, ...found.links.map(({ path }) => path)]);
  found.problems.push(...problems);
  const [first, ...others] = found.problems.toSorted((a, b) => byBytes(a.path, b.path));
  if (first !== undefined) throw outputError([first, ...others]);
  const hidden = found.hidden.filter((path) => !isIgnoredFile(posix.basename(path)));
  return {
    folder,
    files: files.toSorted(byPath),
    links: found.links.toSorted(byPath),
    warnings: [
      ...warn("Hidden files are not served and were left out", hidden),
      ...warn("These settings for other hosts have no effect and were left out", hostFiles),
      ...warn("These folders differ only in case, so a build on macOS would merge them", folders),
    ],
  };
}

function warn(text: string, paths: readonly string[]): readonly string[] {
  return paths.length === 0 ? [] : [`${text}: ${formatPaths(paths.toSorted())}`];
}

/** Bytes; redirect pages are smaller. */
const MAX_REDIRECT_BYTES = 4096;

/** Whether a page only redirects, as Hugo's aliases do. */
function isRedirect(path: string, content: Buffer): boolean {
  if (!/\.html?$/i.test(path) || content.byteLength > MAX_REDIRECT_BYTES) return false;
  return /<meta[^>]*\shttp-equiv=["']?refresh/i.test(content.toString("latin1"));
}

interface FoundOutput {
  files: string[];
  readonly links: { readonly path: string; readonly target: string }[];
  /** Left out. */
  hidden: string[];
  readonly problems: OutputProblem[];
}

function walkFolder(options: OutputOptions, below: string, found: FoundOutput): void {
  for (const entry of readdirSync(join(options.folder, below), { withFileTypes: true })) {
    const { name } = entry;
    if ((below === "" || below === options.prefix) && options.leftOut?.has(name) === true) continue;
    const path = below === "" ? name : `${below}/${name}`;
    if (isIgnoredFile(name) || (name.startsWith(".") && name !== ".well-known")) {
      found.hidden.push(path);
    } else if (entry.isDirectory()) {
      walkFolder(options, path, found);
    } else if (entry.isSymbolicLink()) {
      addLink(options.folder, path, found);
    } else if (!entry.isFile()) {
      found.problems.push({ code: "build/unsafe-file", path, why: "is a device, socket or pipe" });
    } else if ((lstatSync(join(options.folder, path)).mode & 0o6000) !== 0) {
      found.problems.push({ code: "build/unsafe-file", path, why: "is setuid or setgid" });
    } else {
      found.files.push(path);
    }
  }
}

/** A tag such as ".env" or ".NET" produces a hidden page, which belongs to the site if a page or sitemap links to it. */
function addLinkedHiddenPages(options: OutputOptions, found: FoundOutput): void {
  const inspect = (path: string) => lstatSync(join(options.folder, path));
  const isLinked = (path: string) => {
    const url = [path, stripPrefix(options, path)]
      .map((name) => encodeURI(name).replaceAll(/[^\w/]/g, String.raw`\$&`))
      .join("|");
    const link = new RegExp(
      String.raw`(?:href=["']?|<loc>)(?:(?:https?:)?//[^\s"'<>/]+/|(?:\.{0,2}/)*)(?:${url})[/"'<>\s]`,
    );
    return found.files.some(
      (file) => /\.(?:html?|xml)$/.test(file) && link.test(readFileSync(join(options.folder, file), "utf8")),
    );
  };
  const has = (path: string, name: string) => existsSync(join(options.folder, path, name));
  // The page of a tag such as ".kube/config" is in a subfolder.
  const hasLinkedPage = (path: string) =>
    ["", ...readdirSync(join(options.folder, path))]
      .map((name) => posix.join(path, name))
      .some((page) => has(page, "index.html") && isLinked(page));
  // A generated directory listing does not make a Git repository a page.
  const pages = found.hidden.filter((path) =>
    inspect(path).isDirectory()
      ? !has(path, "HEAD") && hasLinkedPage(path)
      : inspect(path).isFile() && /\.html?$/i.test(path) && isLinked(path),
  );
  for (const path of pages) {
    found.hidden = found.hidden.filter((other) => other !== path);
    if (inspect(path).isDirectory()) walkFolder(options, path, found);
    else found.files.push(path);
  }
}

/** Hidden files are never published, but credentials among them show that the build copies too much. */
function checkHiddenEntry(options: OutputOptions, path: string, found: FoundOutput): void {
  const [file, name] = [join(options.folder, path), posix.basename(path)];
  const entry = lstatSync(file);
  if (isIgnoredFile(name) || entry.isSymbolicLink()) return;
  if (name.toLowerCase() === ".git") {
    found.problems.push(...toSecretProblems(options, path, [SECRET_FILE_RULE]));
  } else if (/^\..*\.html?$/i.test(name)) {
    found.problems.push({ code: "build/hidden-file", path, why: "is a hidden page" });
  } else if (hasCredentialName(path) && entry.isDirectory()) {
    for (const child of readdirSync(file)) checkHiddenEntry(options, `${path}/${child}`, found);
  } else if (hasCredentialName(path) && entry.isFile()) {
    found.problems.push(...toSecretProblems(options, path, findSecrets(path, readFileSync(file))));
  }
}

function toSecretProblems(options: OutputOptions, path: string, rules: readonly string[]): OutputProblem[] {
  const { notSecret = [] } = options;
  return rules
    .filter(
      (rule) => ![path, stripPrefix(options, path)].some((name) => notSecret.includes(`${name}: ${rule}`)),
    )
    .map((rule) => ({ code: "build/secret", path, why: rule }));
}

function stripPrefix({ prefix = "" }: OutputOptions, path: string): string {
  return path.startsWith(`${prefix}/`) ? path.slice(prefix.length + 1) : path;
}

function addLink(folder: string, path: string, { links, problems }: FoundOutput): void {
  const target = readlinkSync(join(folder, path));
  const end = posix.join(posix.dirname(path), target);
  if (target.startsWith("/") || end === ".." || end.startsWith("../")) {
    problems.push({ code: "build/unsafe-file", path, why: "links outside the site" });
  } else {
    links.push({ path, target });
  }
}

/**
 * Finds names that differ only in case. Where the file system ignores case, a build would overwrite such a file, which
 * is a problem. Such folders would only be merged.
 */
export function findCollisions(paths: readonly string[]): { problems: OutputProblem[]; folders: string[] } {
  const files = new Set(paths);
  const seen = new Map<string, string>();
  const problems = new Map<string, OutputProblem>();
  const folders = new Set<string>();
  for (const path of paths) {
    for (const name of [...listParentFolders(path), path]) {
      const folded = name.normalize("NFC").toLowerCase();
      const other = seen.get(folded) ?? name;
      seen.set(folded, other);
      if (other === name) continue;
      if (files.has(name) || files.has(other))
        problems.set(name, {
          code: "build/case-collision",
          path: name,
          why: `differs from ${other} only in case`,
        });
      else if (posix.basename(other) !== posix.basename(name)) folders.add(other).add(name);
    }
  }
  return { problems: [...problems.values()], folders: [...folders] };
}

function byPath(a: { readonly path: string }, b: { readonly path: string }): number {
  return byBytes(a.path, b.path);
}

/** A file that must not be published. */
interface OutputProblem {
  readonly code: Extract<ErrorCode, `build/${string}`>;
  readonly path: string;
  /** The broken rule, never the secret itself. */
  readonly why: string;
}

/** Combines all problems into one error with the code of the first. */
function outputError(problems: readonly [OutputProblem, ...OutputProblem[]]): CastleError {
  const shown = formatPaths(problems.map(({ path, why }) => `${path} (${why})`));
  const entries = problems
    .filter(({ code }) => code === "build/secret")
    .map(({ path, why }) => JSON.stringify(`${path}: ${why}`));
  const allow =
    entries.length === 0
      ? ""
      : `; if they contain no real secret, allow them in castle.lock: notSecret: [${entries.join(", ")}]`;
  return new CastleError(problems[0].code, {
    message: `the site's output cannot be published: ${shown}. Nothing was pushed`,
    hint: `fix or remove the files, then commit and push${allow}`,
    details: { faults: problems },
  });
}
