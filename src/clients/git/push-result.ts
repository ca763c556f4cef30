import { CastleError } from "../../support/errors/castle-error.ts";
import { type RemoteName, toRemoteError } from "./failure.ts";
import type { GitResult } from "./spawn.ts";
import { WRITE_REFUSED } from "./write-access.ts";

/** `behind`: another push moved the branch first. */
export type PushResult =
  | { readonly kind: "accepted" }
  | { readonly kind: "behind" }
  | { readonly kind: "declined"; readonly reason: CastleError };

const BEHIND_MESSAGE =
  /stale info|fetch first|non-fast-forward|cannot lock ref|incorrect old value|reference already exists|failed to update ref|needs force/i;

/**
 * Reads the output of `git push --porcelain` for one ref: "FLAG\tFROM:TO\tSUMMARY (REASON)".
 * @throws CastleError gitops/… if the push did not come to a verdict
 */
export function parsePushResult(remote: RemoteName, result: GitResult): PushResult {
  const lines = result.stdout.toString("utf8").split("\n");
  const verdict = lines.find((line) => /^[ +*=!-]\t/.test(line));
  if (verdict === undefined) throw toRemoteError(remote, result);
  if (!verdict.startsWith("!")) {
    if (result.exitCode === 0) return { kind: "accepted" };
    throw toRemoteError(remote, result);
  }
  const summary = verdict.split("\t")[2] ?? "";
  if (BEHIND_MESSAGE.test(summary)) return { kind: "behind" };
  if (!summary.startsWith("[remote rejected]") && !summary.startsWith("[rejected]")) {
    throw toRemoteError(remote, { ...result, stderr: `${result.stderr}\n${summary}` });
  }
  const stderr = result.stderr
    .split("\n")
    .flatMap((line) => /^remote: ?(.*\S)/.exec(line)?.[1] ?? [])
    .slice(0, 8);
  // Some hosts refuse a key or a token in a hook; that has nothing to do with this branch.
  if (stderr.some((line) => WRITE_REFUSED.test(line))) throw toRemoteError(remote, result);
  return {
    kind: "declined",
    reason: new CastleError("gitops/declined", {
      message: [`${remote.url} declined the push to ${remote.branch}: ${summary}`, ...stderr].join("\n"),
      hint: `allow castle's Git user to push to ${remote.branch}, or set gitops.branch to a branch it can push to`,
      details: { remote: remote.url, branch: remote.branch, summary },
    }),
  };
}
