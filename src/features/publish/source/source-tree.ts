import { readFile } from "node:fs/promises";
import { join, posix } from "node:path";
import { readBlobs } from "../../../clients/git/blobs.ts";
import { Git } from "../../../clients/git/git.ts";
import {
  isUnsafePath,
  LINK,
  parseSizedTree,
  type SizedEntry,
  SUBMODULE,
} from "../../../clients/git/tree-entry.ts";
import { exists } from "../../../support/exists.ts";
import { sha256 } from "../../../support/sha256.ts";
import { formatPaths, sourceError, type SourceProblem } from "./source-problem.ts";
import { openSource, runGit, type SourceAccess, type SourceRepository } from "./source-repository.ts";

/** A commit at a path of the export: the site itself, or a submodule, usually a theme. */
export interface SourceTree {
  readonly repository: SourceRepository;
  readonly commit: string;
  /** Path in the site with a trailing slash; empty for the site itself. */
  readonly at: string;
  /** Without submodules, which are separate. */
  readonly entries: readonly SizedEntry[];
}

interface SourceTrees {
  readonly pieces: readonly SourceTree[];
  readonly problems: readonly SourceProblem[];
  /** Submodules that were skipped as requested. */
  readonly skipped: readonly string[];
}

/** Lists the site's commit and all submodules, from the folders where Git stores them. @param at a submodule's path */
export async function listSourceTrees(
  repository: SourceRepository,
  commit: string,
  access: SourceAccess,
  at = "",
): Promise<SourceTrees> {
  const prefix = at === "" ? repository.prefix : "";
  const tree = prefix === "" ? commit : `${commit}:${prefix.replace(/\/$/, "")}`;
  const all = parseSizedTree(await runGit(repository, ["ls-tree", "-r", "-z", "-l", "--full-tree", tree]));
  const pieces: SourceTree[] = [
    { repository, commit, at, entries: all.filter(({ mode }) => mode !== SUBMODULE) },
  ];
  const problems = checkPaths(all, at);
  const skipped: string[] = [];
  const unwanted = new Set(access.skipSubmodules?.map(folderName));
  for (const { path, id } of all.filter(({ mode }) => mode === SUBMODULE)) {
    const place = `${at}${path}`;
    if (unwanted.has(place)) {
      skipped.push(place);
      continue;
    }
    const submodule = await openSubmodule(repository, `${prefix}${path}`, access);
    const here =
      submodule === undefined ? undefined : await submodule.git.call(["cat-file", "-e", `${id}^{commit}`]);
    if (submodule === undefined || here?.exitCode !== 0) {
      problems.push({
        code: "source/submodule-missing",
        message: `the submodule ${place} is missing commit ${id.slice(0, 12)} (if it is not needed, add skipSubmodules: [${place}] to the site)`,
        hint: (await hasAddress(repository, commit, `${prefix}${path}`))
          ? "git submodule update --init --recursive"
          : `.gitmodules has no URL for it: git clone URL ${place} && git -C ${place} checkout ${id.slice(0, 12)}`,
        paths: [place],
      });
      continue;
    }
    const below = await listSourceTrees(submodule, id, access, `${place}/`);
    pieces.push(...below.pieces);
    skipped.push(...below.skipped);
    problems.push(...below.problems, ...(await checkPushed(submodule, id, place)));
  }
  return { pieces, problems, skipped };
}

/** A path such as `../a` would be written outside the export. */
function checkPaths(entries: readonly SizedEntry[], at: string): SourceProblem[] {
  const paths = entries.flatMap(({ path }) => (isUnsafePath(path) ? at + path : []));
  if (paths.length === 0) return [];
  const message = `the commit has paths that Git does not check out: ${formatPaths(paths)}`;
  return [{ code: "source/failed", message, hint: "use a commit without them", paths }];
}

/** Normalizes a folder: ./a/b/ → a/b. */
export function folderName(path: string): string {
  return posix.join(path, ".");
}

/** Whether the commit has a URL for the submodule; a repository that was added as a plain folder has none. */
async function hasAddress({ git }: SourceRepository, commit: string, path: string): Promise<boolean> {
  const args = [
    "config",
    "--blob",
    `${commit}:.gitmodules`,
    "--get-regexp",
    String.raw`^submodule\..*\.path$`,
  ];
  const { stdout } = await git.call(args);
  return stdout
    .toString("utf8")
    .split("\n")
    .some((line) => line.endsWith(` ${path}`));
}

async function openSubmodule(
  { root, commonFolder }: SourceRepository,
  path: string,
  access: SourceAccess,
): Promise<SourceRepository | undefined> {
  const folder = join(root, path);
  if (await exists(join(folder, ".git"))) return openSource({ ...access, folder });
  // Fetched, but not checked out.
  const kept = join(commonFolder, "modules", path);
  if (!(await exists(join(kept, "HEAD")))) return undefined;
  return {
    root: folder,
    prefix: "",
    gitFolder: kept,
    commonFolder: kept,
    git: new Git({ ...access, folder: kept }),
    workTree: {},
  };
}

/** Whether a submodule's commit was pushed, as far as its remotes are known. A submodule without remotes passes. */
async function checkPushed(
  { git }: SourceRepository,
  commit: string,
  place: string,
): Promise<SourceProblem[]> {
  const refs = async (...more: string[]) =>
    (await git.call(["for-each-ref", "--count=1", ...more, "refs/remotes", "refs/tags"])).stdout.length;
  if ((await refs()) === 0 || (await refs(`--contains=${commit}`)) > 0) return [];
  return [
    {
      code: "source/unpushed",
      message: `commit ${commit.slice(0, 12)} of the submodule ${place} has not been pushed`,
      hint: `git -C ${place} push`,
      paths: [place],
    },
  ];
}

/** Reads the content of entries in their order. @throws CastleError source/failed */
export async function* readCommitContents(
  repository: SourceRepository,
  entries: readonly SizedEntry[],
): AsyncGenerator<readonly [SizedEntry, Buffer]> {
  const blobs = readBlobs(entries, (args, input) => runGit(repository, args, { input, timeout: 120_000 }));
  for await (const [entry, content] of blobs) {
    if (content === undefined) {
      const { root } = repository;
      const message = `the repository lacks the content of ${entry.path}`;
      throw sourceError(root, [
        { code: "source/failed", message, hint: `git -C ${root} fsck`, paths: [entry.path] },
      ]);
    }
    yield [entry, content];
  }
}

const MAX_POINTER_BYTES = 1024;
const POINTER =
  /^version https:\/\/git-lfs\.github\.com\/spec\/v1\n(?:.*\n)*?oid sha256:(?<oid>[0-9a-f]{64})\n/;

/** The hash in a pointer file of Git LFS; undefined for other files. */
export function parsePointer(content: Buffer): string | undefined {
  if (content.length > MAX_POINTER_BYTES || !content.subarray(0, 8).equals(Buffer.from("version ")))
    return undefined;
  return POINTER.exec(content.toString("latin1"))?.groups?.["oid"];
}

/** The content from Git LFS; undefined if it was not fetched or is damaged. */
export async function readLargeFile({ repository }: SourceTree, oid: string): Promise<Buffer | undefined> {
  const path = join(repository.commonFolder, "lfs", "objects", oid.slice(0, 2), oid.slice(2, 4), oid);
  const content = await readFile(path).catch(() => undefined);
  if (content === undefined) return undefined;
  return sha256(content) === oid ? content : undefined;
}

/** Checks files in Git LFS: their size, and whether they were fetched. Otherwise a page would show a broken picture. */
export async function checkLargeFiles(
  pieces: readonly SourceTree[],
): Promise<{ readonly bytes: number; readonly problems: readonly SourceProblem[] }> {
  const missing: string[] = [];
  let bytes = 0;
  for (const piece of pieces) {
    for await (const [{ path }, content] of readCommitContents(
      piece.repository,
      piece.entries.filter(isPossiblePointer),
    )) {
      const oid = parsePointer(content);
      if (oid === undefined) continue;
      const found = await readLargeFile(piece, oid);
      if (found === undefined) missing.push(piece.at + path);
      else bytes += found.byteLength;
    }
  }
  if (missing.length === 0) return { bytes, problems: [] };
  const problem: SourceProblem = {
    code: "source/lfs-missing",
    message: `Git LFS has not fetched ${formatPaths(missing)}`,
    hint: "git lfs pull",
    paths: missing,
  };
  return { bytes, problems: [problem] };
}

/** Minimum bytes of a pointer file: version, hash and size. */
function isPossiblePointer({ size, mode }: SizedEntry): boolean {
  return mode !== LINK && size >= 120 && size <= MAX_POINTER_BYTES;
}
