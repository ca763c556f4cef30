import type { SourceFacts } from "../release.ts";
import { formatPaths, sourceError, type SourceProblem } from "./source-problem.ts";
import { openSource, runGit, type SourceAccess, type SourceRepository } from "./source-repository.ts";
import { checkLargeFiles, folderName, listSourceTrees } from "./source-tree.ts";
import {
  checkOperations,
  checkPushed,
  checkWorkTree,
  findUpstream,
  warnOfHiddenEdits,
} from "./unpublished-work.ts";

/**
 * Checks whether a site's repository is ready to publish, and reports all problems at once. Does not change the
 * repository, but may fetch objects of the remote branch.
 * @throws CastleError source/*
 */
export async function checkSource(access: SourceAccess): Promise<SourceFacts> {
  const repository = await openSource(access);
  const folder = `${repository.root}/${repository.prefix}`.replace(/\/$/, "");
  const [head, name] = await Promise.all([readHead(repository), readBranchName(repository)]);
  if (head === undefined) {
    const message = "it has no commit yet";
    throw sourceError(folder, [{ code: "source/no-commit", message, hint: "git commit" }]);
  }
  const [operations, workTree, branch, content, shallow, warnings] = await Promise.all([
    checkOperations(repository),
    checkWorkTree(repository, access.skipSubmodules),
    checkBranch(repository, head.commit, name),
    checkContent(repository, head.commit, access),
    checkShallow(repository),
    warnOfHiddenEdits(repository),
  ]);
  const [first, ...others] = [
    ...operations,
    ...workTree,
    ...branch.problems,
    ...shallow,
    ...content.problems,
  ];
  if (first !== undefined) throw sourceError(folder, [first, ...others]);
  const { upstream } = branch;
  if (name === undefined || upstream === undefined) throw new Error("the branch has no name or upstream");
  const { skipSubmodules } = access;
  return {
    folder,
    ...(repository.prefix === "" ? {} : { prefix: repository.prefix }),
    ...head,
    branch: name,
    upstream,
    bytes: content.bytes,
    ...(skipSubmodules === undefined ? {} : { skipSubmodules }),
    warnings: [...warnings, ...content.warnings],
  };
}

type Head = Pick<SourceFacts, "commit" | "committedAt" | "subject">;

async function readHead({ git }: SourceRepository): Promise<Head | undefined> {
  const { exitCode, stdout } = await git.call(["log", "-1", "--no-show-signature", "--format=%H%n%ct%n%s"]);
  if (exitCode !== 0) return undefined;
  const [commit = "", seconds = "0", subject = ""] = stdout.toString("utf8").split("\n");
  // OCI annotations have no milliseconds.
  const committedAt = new Date(Number(seconds) * 1000).toISOString().replace(".000Z", "Z");
  return { commit, committedAt, subject };
}

interface BranchFacts {
  readonly upstream?: SourceFacts["upstream"];
  readonly problems: readonly SourceProblem[];
}

/** Undefined for a detached HEAD. */
async function readBranchName({ git }: SourceRepository): Promise<string | undefined> {
  const { exitCode, stdout } = await git.call(["symbolic-ref", "-q", "--short", "HEAD"]);
  return exitCode === 0 ? stdout.toString("utf8").trim() : undefined;
}

async function checkBranch(
  repository: SourceRepository,
  commit: string,
  name: string | undefined,
): Promise<BranchFacts> {
  if (name === undefined) {
    const message = `HEAD is detached at ${commit.slice(0, 12)}`;
    return { problems: [{ code: "source/detached", message, hint: "git switch BRANCH" }] };
  }
  const upstream = await findUpstream(repository, name);
  if (upstream === undefined) {
    const message = `its branch ${name} has no upstream`;
    const hint = `git push -u origin ${name}`;
    return { problems: [{ code: "source/no-upstream", message, hint }] };
  }
  return { upstream, problems: await checkPushed(repository, commit, upstream) };
}

async function checkContent(
  repository: SourceRepository,
  commit: string,
  access: SourceAccess,
): Promise<Pick<SourceFacts, "bytes" | "warnings"> & { readonly problems: readonly SourceProblem[] }> {
  const { pieces, problems, skipped } = await listSourceTrees(repository, commit, access);
  const large = await checkLargeFiles(pieces);
  const sizes = pieces.flatMap(({ entries }) => entries.map(({ size }) => size));
  const bytes = sizes.reduce((sum, size) => sum + size, large.bytes);
  const unknown = (access.skipSubmodules ?? []).filter((path) => !skipped.includes(folderName(path)));
  const warnings =
    unknown.length === 0
      ? []
      : [`skipSubmodules lists paths that are not submodules of the site: ${formatPaths(unknown)}`];
  return { bytes, warnings, problems: [...problems, ...large.problems] };
}

async function checkShallow(repository: SourceRepository): Promise<SourceProblem[]> {
  const output = await runGit(repository, ["rev-parse", "--is-shallow-repository"]);
  if (output.toString("utf8").trim() !== "true") return [];
  return [
    {
      code: "source/shallow",
      message: "it is a shallow clone",
      hint: "git fetch --unshallow; in CI, fetch with depth 0",
    },
  ];
}
