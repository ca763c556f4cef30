import { mkdir, readdir } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { exists } from "../../support/exists.ts";
import { Git } from "./git.ts";
import { configureRemote, type UserRemote } from "./user-remote.ts";

export interface CloneOptions {
  /** Of the work tree. */
  readonly folder: string;
  readonly remote: UserRemote;
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly signal: AbortSignal;
}

/**
 * Creates a clone for the user, with the server's login. An existing clone only gets the server's current address.
 * @returns whether it was created
 * @throws CastleError command/usage for a folder that holds something else; gitops/…
 */
export async function ensureClone({ folder, remote, environment, signal }: CloneOptions): Promise<boolean> {
  const { url, branch } = remote;
  const git = openWorkTree({ remote, environment, signal }, folder);
  const isNew = !(await exists(join(folder, ".git")));
  const env = { GIT_WORK_TREE: folder };
  if (isNew ? (await readdir(folder).catch(() => [])).length > 0 : !(await isCloneOf(git, url))) {
    throw new CastleError("command/usage", {
      message: `${folder} exists and is not a clone of ${url}; nothing was written`,
      hint: "specify a new folder",
    });
  }
  if (isNew) {
    await mkdir(folder, { recursive: true });
    await git.bytes(["init", "--quiet", "--template=", `--initial-branch=${branch}`], { env });
  }
  await configureRemote(git, folder, remote);
  if ((await git.call(["rev-parse", "--verify", "--quiet", "HEAD"])).exitCode === 0) return false;
  const tip = `refs/remotes/origin/${branch}`;
  await git.remote(remote, ["fetch", "--quiet", "--", "origin", `+refs/heads/${branch}:${tip}`]);
  await git.bytes(["reset", "--quiet", "--hard", tip], { env });
  return true;
}

/** Git on a work tree, with the server's login. */
export function openWorkTree(
  { remote: { username, password }, ...options }: Omit<CloneOptions, "folder">,
  folder: string,
): Git {
  const credentials = { kind: "password", username, password } as const;
  return new Git({ ...options, folder: join(folder, ".git"), credentials });
}

/** Whether its remote is that repository: a lab's server comes back on another port. */
async function isCloneOf(git: Git, url: string): Promise<boolean> {
  const { stdout } = await git.call(["config", "--get", "remote.origin.url"]);
  return pathOf(stdout.toString("utf8").trim()) === pathOf(url);
}

function pathOf(address: string): string {
  return address.replace(/^https?:\/\/[^/]*/, "");
}
