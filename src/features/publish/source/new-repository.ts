import { randomBytes } from "node:crypto";
import { cp, mkdir, readdir, rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { authorEnvironment, CASTLE_AUTHOR, Git } from "../../../clients/git/git.ts";
import { type RemoteName, toRemoteError } from "../../../clients/git/failure.ts";
import { configureRemote } from "../../../clients/git/user-remote.ts";
import { exists } from "../../../support/exists.ts";
import type { Secret } from "../../../support/secret.ts";

interface NewRepository {
  /** Folder of the work tree. */
  readonly folder: string;
  /** Folder with the content of the first commit. */
  readonly from: string;
  readonly remote: { readonly url: string; readonly username: string; readonly password: Secret };
  /** Adds missing files before the first commit. */
  readonly complete: (workTree: string) => Promise<void>;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly signal: AbortSignal;
}

interface RepositoryResult {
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
  const { folder, remote } = options;
  const made = !(await exists(join(folder, ".git")));
  if (made) await createRepository(options);
  const git = openGit(options, folder);
  await configureRemote(git, folder, { ...remote, branch: BRANCH });
  const name: RemoteName = { url: remote.url, branch: BRANCH };
  const ref = `refs/heads/${BRANCH}`;
  const listed = await git.call(["ls-remote", "--heads", "--", "origin", ref], { remote: true });
  if (listed.exitCode !== 0) throw toRemoteError(name, listed);
  const pushed = listed.stdout.length === 0;
  if (pushed) {
    const answer = await git.call(["push", "--quiet", "--no-verify", "--", "origin", `HEAD:${ref}`], {
      remote: true,
    });
    if (answer.exitCode !== 0) throw toRemoteError(name, answer);
  }
  return { commit: await git.text(["rev-parse", "HEAD"]), made, pushed };
}

function openGit({ remote, environment, signal }: NewRepository, folder: string): Git {
  const { username, password } = remote;
  return new Git({
    folder: join(folder, ".git"),
    environment,
    signal,
    credentials: { kind: "password", username, password },
  });
}

/** Creates it in a temporary folder and moves it, so that a killed run leaves a complete repository or none. */
async function createRepository(options: NewRepository): Promise<void> {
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
    const git = openGit(options, draft);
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
