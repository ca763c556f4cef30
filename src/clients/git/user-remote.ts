import { join } from "node:path";
import { quoteAlways } from "../../support/quote.ts";
import type { Secret } from "../../support/secret.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { Git } from "./git.ts";

/** A Git server that castle runs, as the remote of a user's clone. */
export interface UserRemote {
  readonly url: string;
  readonly username: string;
  readonly password: Secret;
  readonly branch: string;
}

/** In the .git folder, so that it cannot be committed. */
const LOGIN_FILE = "castle-login";

/**
 * The work tree's own Git pushes and fetches with the server's login, which lies in a file that only its owner reads.
 * @param folder of the work tree
 */
export async function configureRemote(
  git: Git,
  folder: string,
  { url, username, password, branch }: UserRemote,
): Promise<void> {
  const file = join(folder, ".git", LOGIN_FILE);
  await writeFileAtomic(
    file,
    `${url.replace(/^(https?:\/\/)([^/]*).*$/, `$1${username}:${password.reveal()}@$2`)}\n`,
  );
  const settings = [
    ["remote.origin.url", url],
    ["remote.origin.fetch", "+refs/heads/*:refs/remotes/origin/*"],
    [`branch.${branch}.remote`, "origin"],
    [`branch.${branch}.merge`, `refs/heads/${branch}`],
    // No other credential helper is asked, nor stores the login.
    ["credential.helper", ""],
  ];
  for (const [key = "", value = ""] of settings) await git.bytes(["config", "--replace-all", key, value]);
  await git.bytes(["config", "--add", "credential.helper", `store --file=${quoteAlways(file)}`]);
}
