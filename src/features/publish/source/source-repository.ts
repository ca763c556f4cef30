import { readFile, stat } from "node:fs/promises";
import { dirname, isAbsolute, join, relative, resolve } from "node:path";
import { CastleError } from "../../../support/errors/castle-error.ts";
import type { GitCredentials } from "../../../clients/git/credentials.ts";
import { Git, type GitCall, type GitOptions } from "../../../clients/git/git.ts";

export interface SourceAccess extends Pick<GitOptions, "environment" | "signal"> {
  /** A work tree, or a folder in one. */
  readonly folder: string;
  /** By default from the user's own Git settings. */
  readonly credentials?: GitCredentials | undefined;
  /** Submodules that the site does not need, as paths from its folder. */
  readonly skipSubmodules?: readonly string[] | undefined;
}

/** The repository of a site. Castle never changes it. */
export interface SourceRepository {
  /** The work tree's root. */
  readonly root: string;
  /** The site's folder with a trailing slash; empty for the root. */
  readonly prefix: string;
  /** Folder with HEAD, for this work tree only. */
  readonly gitFolder: string;
  /** Folder with the objects, shared by all work trees. */
  readonly commonFolder: string;
  /** Git for this repository; calls that read files need `workTree` as their environment. */
  readonly git: Git;
  readonly workTree: Readonly<Record<string, string>>;
}

/**
 * Finds the repository like Git does, but ignores GIT_DIR, which is set if castle runs in a hook.
 * @throws CastleError source/not-a-repository
 */
export async function openSource(access: SourceAccess): Promise<SourceRepository> {
  const folder = resolve(access.folder);
  for (let root = folder; ; root = dirname(root)) {
    const gitFolder = await findGitFolder(root);
    if (gitFolder !== undefined) {
      const prefix = relative(root, folder);
      return {
        root,
        prefix: prefix === "" ? "" : `${prefix}/`,
        gitFolder,
        commonFolder: await findCommonFolder(gitFolder),
        git: new Git({ ...access, folder: gitFolder, cwd: root, isUserCheckout: true }),
        // Reading must not update the index, because the user may be working.
        workTree: { GIT_WORK_TREE: root, GIT_OPTIONAL_LOCKS: "0" },
      };
    }
    if (root === dirname(root)) {
      throw new CastleError("source/not-a-repository", {
        message: `${folder} is not in the work tree of a Git repository; nothing was built or pushed`,
        hint: `set the site's source to its work tree, or: git -C ${folder} init`,
      });
    }
  }
}

/** `.git` is a folder, or for submodules and additional work trees a file with its path. */
async function findGitFolder(root: string): Promise<string | undefined> {
  const path = join(root, ".git");
  const found = await stat(path).catch(() => undefined);
  if (found?.isDirectory() === true) return path;
  if (found?.isFile() !== true) return undefined;
  const { target } = /^gitdir: (?<target>.+?)\s*$/.exec(await readFile(path, "utf8"))?.groups ?? {};
  if (target === undefined) return undefined;
  return isAbsolute(target) ? target : join(root, target);
}

async function findCommonFolder(gitFolder: string): Promise<string> {
  const text = await readFile(join(gitFolder, "commondir"), "utf8").catch(() => ".");
  return resolve(gitFolder, text.trim());
}

/** Runs Git on the repository. @throws CastleError source/failed */
export async function runGit(
  { git, root }: SourceRepository,
  args: readonly string[],
  call: GitCall = {},
): Promise<Buffer> {
  const { exitCode, stdout, stderr } = await git.call(args, call);
  if (exitCode === 0) return stdout;
  throw new CastleError("source/failed", {
    message: `git ${args[0]} failed in ${root}: ${stderr.trim() || "no output"}; nothing was built or pushed`,
    hint: `git -C ${root} fsck`,
    details: { exitCode },
  });
}
