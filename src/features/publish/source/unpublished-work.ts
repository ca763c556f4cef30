import { join } from "node:path";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { exists } from "../../../support/exists.ts";
import type { SourceFacts } from "../release.ts";
import { formatPaths, type SourceProblem } from "./source-problem.ts";
import { runGit, type SourceRepository } from "./source-repository.ts";
import { folderName } from "./source-tree.ts";

const CLEAN_UP_COMMAND = "git commit or git stash -u";

/** Changes in the work tree that are not in the commit, in the site's folder. */
export async function checkWorkTree(
  repository: SourceRepository,
  skipSubmodules: readonly string[] = [],
): Promise<SourceProblem[]> {
  const { workTree, prefix } = repository;
  const args = ["status", "--porcelain=v1", "-z", "--untracked-files=all", "--ignore-submodules=none"];
  const output = await runGit(repository, [...args, "--", prefix === "" ? "." : prefix], { env: workTree });
  const { changed: all, untracked } = parseStatus(output.toString("utf8"));
  const skipped = new Set(skipSubmodules.map((path) => `${prefix}${folderName(path)}`));
  const changed = all.filter((path) => !skipped.has(path));
  return [
    ...toProblem("uncommitted changes", changed, CLEAN_UP_COMMAND),
    ...toProblem("untracked files", untracked, `${CLEAN_UP_COMMAND}, or add them to .gitignore`),
  ];
}

function toProblem(what: string, paths: readonly string[], hint: string): SourceProblem[] {
  if (paths.length === 0) return [];
  return [{ code: "source/dirty", message: `${what}: ${formatPaths(paths)}`, hint, paths }];
}

/** Parses "XY PATH\0"; a rename has the old path as a separate record. */
function parseStatus(text: string): { changed: string[]; untracked: string[] } {
  const changed: string[] = [];
  const untracked: string[] = [];
  const records = text.split("\0").values();
  for (const record of records) {
    if (record === "") continue;
    const state = record.slice(0, 2);
    (state === "??" ? untracked : changed).push(record.slice(3));
    if (/[RC]/.test(state)) records.next();
  }
  return { changed, untracked };
}

/** Git's commands by the file that marks them as unfinished. */
const OPERATIONS = Object.entries({
  MERGE_HEAD: "merge",
  "rebase-merge": "rebase",
  "rebase-apply": "rebase",
  CHERRY_PICK_HEAD: "cherry-pick",
  REVERT_HEAD: "revert",
  BISECT_LOG: "bisection",
});

/** Unfinished operations of Git, such as a merge. */
export async function checkOperations({ gitFolder }: SourceRepository): Promise<SourceProblem[]> {
  const found = await Promise.all(OPERATIONS.map(([mark]) => exists(join(gitFolder, mark))));
  return OPERATIONS.filter((_, index) => found[index]).map(([, name]) => ({
    code: "source/operation-under-way",
    message: `a ${name} is in progress`,
    hint: name === "bisection" ? "git bisect reset" : `git ${name} --continue or git ${name} --abort`,
  }));
}

/** Warns about files whose changes Git ignores. They are harmless, because castle builds the commit. */
export async function warnOfHiddenEdits(repository: SourceRepository): Promise<string[]> {
  const { workTree, prefix } = repository;
  const args = ["ls-files", "-v", "-z", "--", prefix === "" ? "." : prefix];
  const output = await runGit(repository, args, { env: workTree });
  const lines = output
    .toString("utf8")
    .split("\0")
    .filter((line) => /^(?:[a-z]|S) /.test(line));
  if (lines.length === 0) return [];
  const paths = lines.map((line) => line.slice(2));
  return [
    `Git ignores changes to ${formatPaths(paths)} (assume-unchanged, skip-worktree): the commit's content is published`,
  ];
}

type Upstream = SourceFacts["upstream"];

/** Milliseconds. */
const ANSWER_TIMEOUT_MS = 15_000;
const TRANSFER_TIMEOUT_MS = 120_000;

/** The remote branch that the branch tracks; undefined: none, or one of this repository. */
export async function findUpstream({ git }: SourceRepository, branch: string): Promise<Upstream | undefined> {
  // Each is "KEY, a line feed, VALUE, a zero": one call reads both settings.
  const { stdout } = await git.call(["config", "-z", "--get-regexp", String.raw`^branch\.`]);
  const records = stdout.toString("utf8").split("\0");
  const settings = new Map(records.map((record) => [record.split("\n", 1)[0], record.replace(/^.*\n/, "")]));
  const remote = settings.get(`branch.${branch}.remote`);
  const merge = settings.get(`branch.${branch}.merge`);
  if (remote === undefined || merge === undefined || remote === ".") return undefined;
  const named = await git.call(["remote", "get-url", "--", remote]);
  // A branch may track a URL instead of a named remote.
  const url = named.exitCode === 0 ? named.stdout.toString("utf8").trim() : remote;
  return { remote, branch: merge.replace(/^refs\/heads\//, ""), url: withoutPassword(url) };
}

/** Removes the password, so that no message or receipt contains it. */
function withoutPassword(url: string): string {
  return url.replace(/^([a-z+]+:\/\/)[^/@]*@/i, "$1");
}

/** Queries the remote, because the local copy of its branches may be old. */
export async function checkPushed(
  repository: SourceRepository,
  commit: string,
  upstream: Upstream,
): Promise<SourceProblem[]> {
  try {
    const tip = await readRemoteTip(repository, upstream);
    if (tip === commit) return [];
    if (tip !== undefined && (await isInUpstream(repository, commit, { tip, upstream }))) return [];
    const { remote, branch } = upstream;
    return [
      {
        code: "source/unpushed",
        message: `commit ${commit.slice(0, 12)} is not on ${remote}/${branch}`,
        hint: tip === undefined ? `git push ${remote} HEAD:${branch}` : "git push",
      },
    ];
  } catch (error) {
    if (!(error instanceof CastleError && error.code.startsWith("gitops/"))) throw error;
    return [
      {
        code: "source/remote",
        message: `cannot check whether the commit is pushed: ${error.message}`,
        hint: error.hint ?? `git fetch ${upstream.remote}`,
        cause: error,
      },
    ];
  }
}

async function readRemoteTip(
  { git, root }: SourceRepository,
  upstream: Upstream,
): Promise<string | undefined> {
  const ref = `refs/heads/${upstream.branch}`;
  // Uses the remote's name, because the URL may contain a password and other users can read arguments. Runs in the
  // root, because the URL may be a relative path.
  const args = ["-C", root, "ls-remote", "--", upstream.remote, ref];
  const output = await git.remote(upstream, args, { timeout: ANSWER_TIMEOUT_MS });
  const line = output.split("\n").find((text) => text.endsWith(`\t${ref}`));
  return line?.slice(0, line.indexOf("\t"));
}

/** Whether the remote branch contains the commit. May fetch objects, but changes no ref. */
async function isInUpstream(
  { git, root }: SourceRepository,
  commit: string,
  { tip, upstream }: { readonly tip: string; readonly upstream: Upstream },
): Promise<boolean> {
  const here = await git.call(["cat-file", "-e", `${tip}^{commit}`]);
  if (here.exitCode !== 0) {
    const flags = ["--quiet", "--refmap=", "--no-tags", "--no-write-fetch-head", "--no-recurse-submodules"];
    const args = ["-C", root, "fetch", ...flags, "--", upstream.remote, `refs/heads/${upstream.branch}`];
    await git.remote(upstream, args, { timeout: TRANSFER_TIMEOUT_MS });
  }
  return (await git.call(["merge-base", "--is-ancestor", commit, tip])).exitCode === 0;
}
