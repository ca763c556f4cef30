import { CastleError } from "../../../support/errors/castle-error.ts";
import {
  LAYOUT,
  type SiteLock,
  LOCK_FILE,
  type LockProblem,
  parseSiteLock,
} from "../../../formats/site-lock.ts";
import type { SourceFacts } from "../release.ts";
import { openSource, type SourceAccess } from "../source/source-repository.ts";

export function describeProblems(problems: readonly LockProblem[]): string {
  return problems.map(({ line, message }) => `${LOCK_FILE}:${line}: ${message}`).join("; ");
}

/**
 * Reads the lock from the commit, not from the work tree.
 * @throws CastleError source/lock-missing, source/lock-invalid
 */
export async function readSiteLock(
  source: SourceFacts,
  access: Omit<SourceAccess, "folder">,
): Promise<SiteLock> {
  const repository = await openSource({ ...access, folder: source.folder });
  const { prefix, git } = repository;
  const { exitCode, stdout } = await git.call(["show", `${source.commit}:${prefix}${LOCK_FILE}`]);
  const short = source.commit.slice(0, 12);
  if (exitCode !== 0) {
    throw new CastleError("source/lock-missing", {
      message: `commit ${short} of ${source.folder} has no ${LOCK_FILE}; nothing was built or pushed`,
      hint: `castle publish --lock, then: git add ${LOCK_FILE} && git commit && git push`,
    });
  }
  const parsed = parseSiteLock(stdout.toString("utf8"));
  if (parsed.ok) return parsed.lock;
  throw new CastleError("source/lock-invalid", {
    message: `${LOCK_FILE} of commit ${short} is invalid: ${describeProblems(parsed.problems)}. Nothing was built or pushed`,
    hint: `fix it, or run castle publish --lock; then commit and push`,
    details: { faults: parsed.problems },
  });
}

/**
 * Rejects a lock of another image format: the same commit would get a different digest than on other machines.
 * @throws CastleError source/lock-layout
 */
export function assertSupportedLayout({ layout }: SiteLock): void {
  if (layout === LAYOUT) return;
  throw new CastleError("source/lock-layout", {
    message: `${LOCK_FILE} pins layout ${layout}, but this version of castle builds layout ${LAYOUT}. Nothing was built or pushed`,
    hint:
      layout > LAYOUT
        ? "upgrade castle"
        : "castle publish --lock, then commit and push; to restore an existing release: castle rollback SITE COMMIT",
    details: { layout },
  });
}
