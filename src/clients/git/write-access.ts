import { isSshAddress } from "./address.ts";

/**
 * Messages of Git hosts for credentials that may read and not write: GitHub, GitLab, Gitea and Forgejo, Bitbucket,
 * Azure, Gogs. A protected branch is another thing: there the same credentials may push elsewhere.
 */
export const WRITE_REFUSED = new RegExp(
  [
    "marked as read.only",
    "denied to ",
    "write access (?:to (?:this )?repository )?(?:is )?not (?:been )?granted",
    "not have (?:write|push) (?:access|permission)",
    "not allowed to (?:push|upload|write) (?:code)?(?!.*protected)",
    "not authorized to write",
    "deployment key is read.only",
    "deploy ?key does not support push",
    "cannot push with deployment key",
    "'GenericContribute' permission",
    "insufficient permission.*(?:push|write)",
  ].join("|"),
  "i",
);

/** Returns a hint on where to give a key or a token write access at the repository's host. */
export function writeAccessHint(url: string): string {
  const isKey = isSshAddress(url);
  const hint = hostHint(url, isKey);
  return isKey || !url.startsWith("https://")
    ? hint
    : `${hint}; to replace the token for the cluster's GitOps repository, run: CASTLE_GIT_TOKEN=USER:TOKEN castle up`;
}

function hostHint(url: string, isKey: boolean): string {
  if (/(?:^|[@/.])github\.com[:/]/i.test(url)) {
    return isKey
      ? "GitHub cannot change a deploy key: delete it under Settings > Deploy keys, add it again with Allow write access, then run the command again"
      : "give the token the permission Contents: Read and write for this repository (classic tokens: repo), then run the command again";
  }
  if (/(?:^|[@/.])gitlab\./i.test(url)) {
    return isKey
      ? "select Grant write permissions to this key under Settings > Repository > Deploy keys, then run the command again"
      : "give castle a token with write_repository and at least the Developer role, then run the command again";
  }
  if (/(?:^|[@/.])bitbucket\.org[:/]/i.test(url)) {
    return isKey
      ? "Bitbucket access keys are read-only: add the key to an account with write access, then run the command again"
      : "give castle a token with repository:write, then run the command again";
  }
  return isKey
    ? "give the key write access on the Git server (GitHub: Allow write access; Gitea and Forgejo: Enable write access; GitLab: Grant write permissions), then run the command again"
    : "give castle's user or token write access to the repository, then run the command again";
}
