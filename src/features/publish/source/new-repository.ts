import { randomBytes } from "node:crypto";
import { cp, mkdir, readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { type CloneOptions, openWorkTree } from "../../../clients/git/user-clone.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { authorEnvironment, CASTLE_AUTHOR } from "../../../clients/git/git.ts";
import { configureRemote, type UserRemote } from "../../../clients/git/user-remote.ts";
import { exists } from "../../../support/exists.ts";

interface NewRepository extends Omit<CloneOptions, "remote"> {
  /** Folder with the content of the first commit. */
  readonly from: string;
  readonly remote: Omit<UserRemote, "branch">;
  /** Adds missing files before the first commit. */
  readonly complete: (workTree: string) => Promise<void>;
}

export interface RepositoryResult {
  readonly commit: string;
  /** False if the work tree existed already and was left unchanged. */
  readonly made: boolean;
  /** False if the server had the branch already. */
  readonly pushed: boolean;
}

const BRANCH = "main";

/**
 * Creates a repository from a folder and pushes it to a server. An existing repository stays as it is, except for the
 * server's address and login. If the server has lost the branch, it is pushed again.
 * @throws CastleError source/not-a-repository, gitops/…
 */
export async function ensureRepository(options: NewRepository): Promise<RepositoryResult> {
  const { folder } = options;
  const remote = { ...options.remote, branch: BRANCH };
  const made = !(await exists(join(folder, ".git")));
  if (made) await createRepository({ ...options, remote });
  const git = openWorkTree({ ...options, remote }, folder);
  await configureRemote(git, folder, remote);
  const ref = `refs/heads/${BRANCH}`;
  const pushed = (await git.remote(remote, ["ls-remote", "--heads", "--", "origin", ref])) === "";
  if (pushed) await git.remote(remote, ["push", "--quiet", "--no-verify", "--", "origin", `HEAD:${ref}`]);
  return { commit: await git.text(["rev-parse", "HEAD"]), made, pushed };
}

/** Creates it in a temporary folder and moves it, so that a killed run leaves a complete repository or none. */
async function createRepository(options: NewRepository & CloneOptions): Promise<void> {
  const { folder, from, complete } = options;
  const there = await readdir(folder).catch((): string[] => []);
  if (there.length > 0) {
    throw new CastleError("source/not-a-repository", {
      message: `${folder} exists and is not a repository; nothing was overwritten`,
      hint: `git init ${folder}, or set the site's source to another folder`,
    });
  }
  const draft = `${folder}.${randomBytes(6).toString("hex")}`;
  const own = join(from, ".git");
  try {
    await mkdir(dirname(folder), { recursive: true });
    await cp(from, draft, { recursive: true, filter: (path) => path !== own });
    await complete(draft);
    const git = openWorkTree(options, draft);
    const env = {
      GIT_WORK_TREE: draft,
      ...authorEnvironment(CASTLE_AUTHOR),
    };
    await git.bytes(["init", "--quiet", "--template=", `--initial-branch=${BRANCH}`], { env });
    await git.bytes(["add", "--all", "."], { env });
    const message = `${basename(folder)}: import ${basename(from)}\n`;
    await git.bytes(["commit", "--quiet", "--no-verify", "-F", "-"], { env, input: message });
    await rename(draft, folder);
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
}
