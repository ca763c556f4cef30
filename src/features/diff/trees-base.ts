import { CastleError } from "../../support/errors/castle-error.ts";
import { quoteMessage } from "../../support/quote.ts";
import { type Checkout, readGit } from "./trees-git.ts";

export interface Base {
  /** As it was specified, or the default. */
  readonly name: string;
  /** Its merge base with HEAD. */
  readonly commit: string;
  /** Its newest commit, if that is another one. */
  readonly tip?: string;
}

/** A pull request's target in GitHub and Forgejo, GitLab, Woodpecker, Jenkins, Bitbucket, and Azure Pipelines. */
const TARGET_VARIABLES = [
  "GITHUB_BASE_REF",
  "CI_MERGE_REQUEST_TARGET_BRANCH_NAME",
  "CI_COMMIT_TARGET_BRANCH",
  "CHANGE_TARGET",
  "BITBUCKET_PR_DESTINATION_BRANCH",
  "SYSTEM_PULLREQUEST_TARGETBRANCH",
];

const MAIN_BRANCHES = ["main", "master"];

/** @throws CastleError diff/no-base, diff/incomplete-clone */
export async function findBase(checkout: Checkout, given: string | undefined): Promise<Base> {
  const [head, merging] = await Promise.all([verify(checkout, "HEAD"), verify(checkout, "MERGE_HEAD")]);
  if (head === "") {
    throw new CastleError("diff/no-base", {
      message: "The current branch has no commits, so there is nothing to compare with",
      hint: "commit what the cluster runs now; to check the files alone: castle doctor .",
    });
  }
  const name = given ?? (await chooseDefault(checkout));
  const tip = await verify(checkout, `${name}^{commit}`);
  if (tip === "")
    throw await explain(checkout, `${quoteMessage(name)} is not a known branch, tag, or commit`);
  // During a merge, the working tree descends from both parents.
  const parents = merging === "" ? [head] : [head, merging];
  const commit = await readGit(checkout, ["merge-base", tip, ...parents], { accept: [1] });
  if (commit === "") throw await explain(checkout, `${quoteMessage(name)} and HEAD have no common commit`);
  return { name, commit, ...(tip !== commit && { tip }) };
}

async function chooseDefault(checkout: Checkout): Promise<string> {
  const target = TARGET_VARIABLES.map((name) => checkout.env[name]).find(Boolean);
  if (target !== undefined) return `origin/${target.replace(/^refs\/heads\//, "")}`;
  const findName = (revision: string) => verify(checkout, revision, "--abbrev-ref");
  const [current, listed] = await Promise.all([findName("HEAD"), readGit(checkout, ["remote"])]);
  const remotes = listed.split("\n").filter(Boolean);
  const published = (remotes.includes("origin") ? ["origin"] : remotes).flatMap((remote) =>
    ["HEAD", ...MAIN_BRANCHES].map((branch) => `refs/remotes/${remote}/${branch}`),
  );
  for (const branch of [...published, ...MAIN_BRANCHES.map((name) => `refs/heads/${name}`)]) {
    const name = await findName(branch);
    if (name !== "") return name === current ? "HEAD" : name;
  }
  // The checkout of a CI job would be compared with itself, and always pass.
  if (current !== "HEAD" && !(await isShallow(checkout))) {
    const upstream = await findName("@{upstream}");
    if (upstream !== "") return upstream;
    if ((await readGit(checkout, ["rev-parse", "--symbolic", "--branches"])) === current) return "HEAD";
  }
  throw await explain(checkout, "The repository has no origin/HEAD, main, or master to compare with");
}

/** Empty if the revision does not exist. */
export async function verify(
  checkout: Checkout,
  revision: string,
  ...options: readonly string[]
): Promise<string> {
  if (/^[-^]|\.\./.test(revision)) return "";
  return readGit(checkout, ["rev-parse", "--quiet", "--verify", ...options, revision], { accept: [1, 128] });
}

async function isShallow(checkout: Checkout): Promise<boolean> {
  return (await readGit(checkout, ["rev-parse", "--is-shallow-repository"])) === "true";
}

async function explain(checkout: Checkout, message: string): Promise<CastleError> {
  if (await isShallow(checkout)) {
    return new CastleError("diff/incomplete-clone", {
      message: `${message} in this shallow clone`,
      hint: "git fetch --unshallow origin '+refs/heads/*:refs/remotes/origin/*'; with actions/checkout, set fetch-depth: 0",
    });
  }
  return new CastleError("diff/no-base", {
    message,
    hint: "fetch the branch that the cluster follows, then: castle diff BRANCH",
  });
}
