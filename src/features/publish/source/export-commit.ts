import {
  closeSync,
  fchmodSync,
  futimesSync,
  lutimesSync,
  openSync,
  readdirSync,
  writeFileSync,
} from "node:fs";
import { mkdir, symlink, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { LINK } from "../../../clients/git/tree-entry.ts";
import { exists } from "../../../support/exists.ts";
import type { SourceFacts } from "../release.ts";
import { formatPaths, sourceError } from "./source-problem.ts";
import { openSource, type SourceAccess, type SourceRepository } from "./source-repository.ts";
import {
  listSourceTrees,
  parsePointer,
  readCommitContents,
  readLargeFile,
  type SourceTree,
} from "./source-tree.ts";

/**
 * Exports a commit with its submodules into an empty folder: the exact content in Git, regardless of this machine's
 * filters, line endings and umask, with the commit's time. A site in a subfolder keeps its path, because Hugo looks it
 * up in Git.
 * @returns the site's folder in the export
 * @throws CastleError source/submodule-missing, source/lfs-missing, source/failed
 */
export async function exportCommit(
  source: SourceFacts,
  target: string,
  access: Omit<SourceAccess, "folder">,
): Promise<string> {
  const found = { ...access, folder: source.folder, skipSubmodules: source.skipSubmodules };
  const repository = await openSource(found);
  const { pieces, problems } = await listSourceTrees(repository, source.commit, found);
  const [first, ...others] = problems;
  if (first !== undefined) throw sourceError(source.folder, [first, ...others]);
  const site = resolve(target, repository.prefix);
  await mkdir(site, { recursive: true });
  await writeHistory(repository, source.commit, target);
  const ignoresCase = await exists(join(target, ".GIT"));
  if (ignoresCase) assertDistinctPaths(source.folder, pieces);
  const time = new Date(source.committedAt);
  for (const piece of pieces) await writePiece(piece, join(site, piece.at), time);
  setTimes(target, time);
  return site;
}

/** A file system that ignores case, the default on macOS, would merge such folders and refuse such files. */
function assertDistinctPaths(folder: string, pieces: readonly SourceTree[]): void {
  const seen = new Map<string, string>();
  const clashes = new Set<string>();
  for (const file of pieces.flatMap(({ at, entries }) => entries.map(({ path }) => join(at, path)))) {
    for (let path = file; path !== dirname(path); path = dirname(path)) {
      const key = path.normalize().toLowerCase();
      const other = seen.get(key) ?? path;
      if (other !== path) clashes.add(other).add(path);
      seen.set(key, other);
    }
  }
  if (clashes.size === 0) return;
  const paths = [...clashes];
  const message = `this file system cannot tell these names apart: ${formatPaths(paths)}`;
  const hint = "rename them with git mv, or set TMPDIR to a folder on a case-sensitive volume";
  throw sourceError(folder, [{ code: "source/failed", message, hint, paths }]);
}

async function writePiece(piece: SourceTree, folder: string, time: Date): Promise<void> {
  const folders = new Set(piece.entries.map(({ path }) => dirname(join(folder, path))));
  for (const path of [folder, ...folders]) await mkdir(path, { recursive: true });
  for await (const [{ path, mode }, content] of readCommitContents(piece.repository, piece.entries)) {
    const file = join(folder, path);
    if (mode === LINK) {
      await symlink(content.toString("utf8"), file);
      lutimesSync(file, time, time);
      continue;
    }
    const oid = parsePointer(content);
    const bytes = (oid === undefined ? undefined : await readLargeFile(piece, oid)) ?? content;
    writeFileAtOnce(file, bytes, { mode: mode === "100755" ? 0o755 : 0o644, time });
  }
}

/** Synchronous, because for thousands of small files, waiting would take longer than writing. */
function writeFileAtOnce(
  path: string,
  content: Uint8Array,
  { mode, time }: { readonly mode: number; readonly time: Date },
): void {
  const file = openSync(path, "wx", mode);
  try {
    writeFileSync(file, content);
    // The umask may have changed the mode.
    fchmodSync(file, mode);
    futimesSync(file, time, time);
  } finally {
    closeSync(file);
  }
}

/** A repository without files that shares the objects, for sites that show a page's last commit. */
async function writeHistory(
  { commonFolder }: SourceRepository,
  commit: string,
  folder: string,
): Promise<void> {
  const home = join(folder, ".git");
  await mkdir(join(home, "objects", "info"), { recursive: true });
  await mkdir(join(home, "refs"), { recursive: true });
  await writeFile(join(home, "objects", "info", "alternates"), `${join(commonFolder, "objects")}\n`);
  await writeFile(join(home, "HEAD"), `${commit}\n`);
  await writeFile(join(home, "config"), "[core]\n\trepositoryformatversion = 0\n\tbare = false\n");
}

/** Hugo may use the time of a file or a folder as the date of a page. */
function setTimes(folder: string, time: Date): void {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    if (entry.name !== ".git" && entry.isDirectory()) setTimes(join(folder, entry.name), time);
  }
  lutimesSync(folder, time, time);
}
