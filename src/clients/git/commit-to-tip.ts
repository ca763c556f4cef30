import { CastleError } from "../../support/errors/castle-error.ts";
import type { Change, Repository, Tip } from "./repository.ts";

export type Outcome =
  | { readonly kind: "pushed"; readonly commit: string; readonly parent: string | undefined }
  /** The branch needs no change. `commit` is undefined if it is empty. */
  | { readonly kind: "unchanged"; readonly commit: string | undefined }
  | { readonly kind: "refused"; readonly reason: CastleError };

/** The change to make on a tip. `stop` ends the attempt, and returns the planner's value. */
export type Plan<Stop> =
  | { readonly kind: "change"; readonly change: Change }
  | { readonly kind: "unchanged" }
  | { readonly kind: "stop"; readonly answer: Stop };

const MAX_ATTEMPTS = 10;

/**
 * Compare and swap: plans on the fetched tip and pushes, if the branch is still there; otherwise plans again on the new
 * tip, ten times at most. It may be run again after any interruption.
 * @param plan is called for every tip anew, and must not remember earlier ones
 * @param knownTip the tip of a moment ago, which saves a call: the push fails if it is outdated
 * @throws CastleError gitops/unreachable, gitops/credentials … and what `plan` throws
 */
export async function commitToTip<Stop = never>(
  repository: Repository,
  plan: (tip: Tip) => Promise<Plan<Stop>>,
  knownTip?: Tip,
): Promise<Outcome | Stop> {
  for (let attempt = knownTip === undefined ? 1 : 0; attempt <= MAX_ATTEMPTS; attempt += 1) {
    const isSeen = attempt === 0 && knownTip !== undefined;
    const tip = isSeen ? knownTip : await repository.fetchTip();
    const planned = await plan(tip);
    if (planned.kind === "stop") return planned.answer;
    const commit = planned.kind === "unchanged" ? undefined : await repository.commit(tip, planned.change);
    if (commit === undefined) {
      // Without a push, nothing else would show whether the branch is still there.
      if (isSeen) continue;
      return { kind: "unchanged", commit: tip.commit };
    }
    const answer = await pushAndVerify(repository, tip, commit);
    if (answer.kind === "accepted") return { kind: "pushed", commit, parent: tip.commit };
    if (answer.kind === "declined") return { kind: "refused", reason: answer.reason };
  }
  const { url, branch } = repository.remote;
  return {
    kind: "refused",
    reason: new CastleError("gitops/race", {
      message: `${url} (branch ${branch}) changed between castle's fetch and push, ${MAX_ATTEMPTS} times in a row`,
      hint: `run the command again when the branch is less busy: git log ${branch}`,
      details: { remote: url, branch, attempts: MAX_ATTEMPTS },
    }),
  };
}

/** A push may succeed although its connection breaks, so the branch is read again after a failure. */
async function pushAndVerify(repository: Repository, tip: Tip, commit: string) {
  try {
    return await repository.push(tip, commit);
  } catch (error) {
    if (!(error instanceof CastleError && error.code === "gitops/unreachable")) throw error;
    const now = await repository.fetchTip().catch(() => undefined);
    if (now?.commit === commit) return { kind: "accepted" } as const;
    throw error;
  }
}
