// Commits a packed file's contents to the branch `release`, which npm installs without a build.
// See docs/concepts/decisions/bundle.md.
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const BRANCH = "refs/heads/release";

const [archive] = process.argv.slice(2);
if (archive === undefined) {
  console.error('Name the packed file: node scripts/release-branch.js "$(npm pack --silent)"');
  process.exit(2);
}

const folder = mkdtempSync(join(tmpdir(), "castle-release-"));
const env = { ...process.env, GIT_INDEX_FILE: join(folder, "index"), GIT_WORK_TREE: join(folder, "package") };
const git = (...args) => execFileSync("git", args, { env, encoding: "utf8" }).trim();
try {
  execFileSync("tar", ["-xzf", archive, "-C", folder]);
  const file = join(folder, "package/package.json");
  // With a script such as `build` or `prepare`, npm would run an install in its clone.
  const { scripts: _scripts, devDependencies: _tools, ...manifest } = JSON.parse(readFileSync(file, "utf8"));
  writeFileSync(file, `${JSON.stringify(manifest, undefined, 2)}\n`);
  git("-c", "core.autocrlf=false", "add", "--all", "--force");
  const tree = git("write-tree");
  const parent = git("for-each-ref", "--format=%(objectname)", BRANCH);
  if (parent === "" || git("rev-parse", `${parent}^{tree}`) !== tree) {
    const parents = parent === "" ? [] : ["-p", parent];
    git("update-ref", BRANCH, git("commit-tree", tree, ...parents, "-m", `Release ${manifest.version}`));
  }
  console.log(`The branch release has castle ${manifest.version}. Next: git push origin release`);
} finally {
  rmSync(folder, { recursive: true, force: true });
}
