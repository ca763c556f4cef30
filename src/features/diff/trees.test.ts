import {
  existsSync,
  lstatSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  truncateSync,
  utimesSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { describe, expect, it } from "vitest";
import { createRepository } from "../../../test/fixtures/diff-repository.ts";
import { MAX_COPY_BYTES } from "../../manifests/read/repository/source-files.ts";
import { withTrees } from "./trees.ts";
import { assertWithinLimits } from "./trees-export.ts";

function listFiles(root: string) {
  return readdirSync(root, { recursive: true, encoding: "utf8" }).map((path) => ({
    path,
    status: lstatSync(join(root, path)),
  }));
}

function readFiles(root: string) {
  const files = listFiles(root).filter(
    ({ status }) => !status.isDirectory() && status.size <= MAX_COPY_BYTES,
  );
  return Object.fromEntries(files.map(({ path }) => [path, readFileSync(join(root, path), "utf8")]));
}

function read(context: Parameters<typeof withTrees>[0], base?: string) {
  return withTrees(context, base, async (trees) => ({
    ...trees,
    before: readFiles(trees.before),
    after: readFiles(trees.after),
  }));
}

/** Of a repository with two commits on main, and one more on the branch topic. */
function createClone(...options: readonly string[]) {
  const origin = createRepository({ a: "0" });
  const main = origin.commit({ a: "1" });
  origin.git("switch", "-c", "topic");
  origin.commit({ a: "2" });
  origin.git("switch", "main");
  origin.git("config", "uploadpack.allowFilter", "true");
  const cwd = join(origin.home, "clone");
  origin.git("clone", "--branch=topic", ...options, `file://${origin.cwd}`, cwd);
  return { ...origin, cwd, main, git: (...args: readonly string[]) => origin.git("-C", cwd, ...args) };
}

describe("the trees", () => {
  it.each(["sha1", "sha256"])("have what git add would stage, seen from a subfolder (%s)", async (format) => {
    const same = {
      ".gitignore": "*.key",
      ".gitattributes": "* export-ignore export-subst",
      "sub/a": "$Format:%H$",
    };
    const old = { ...same, edited: "1", deleted: "1", folder: "1" };
    const repository = createRepository(old, `--object-format=${format}`);
    for (const name of ["deleted", "folder"]) rmSync(join(repository.cwd, name));
    const added = { edited: "2", "folder/file": "2", staged: "", '"größe\\\n 日本': "2" };
    repository.write({ ...added, "age.key": "secret" });
    repository.git("add", "staged");
    const { before, after, changed } = await read({ ...repository, cwd: join(repository.cwd, "sub") });
    expect(before).toEqual(old);
    expect(after).toEqual({ ...same, ...added });
    expect(changed).toEqual([...Object.keys(added), "deleted", "folder"].sort());
  });

  it("are private, marked as roots, and removed afterwards", async () => {
    const scratch = await withTrees(createRepository({}), undefined, async ({ before, after }) => {
      expect([readdirSync(before), readdirSync(after)]).toEqual([[".git"], [".git"]]);
      expect(lstatSync(dirname(before)).mode & 0o777).toBe(0o700);
      return dirname(before);
    });
    expect(existsSync(scratch)).toBe(false);
  });

  it("have the line endings of a commit", async () => {
    const repository = createRepository({ same: "1\n", edited: "1\n", stored: "1\r\n" });
    repository.git("config", "core.autocrlf", "true");
    repository.write({ same: "1\r\n", edited: "2\r\n", stored: "1\r\n" });
    expect(await read(repository)).toMatchObject({ changed: ["edited"], after: { edited: "2\n" } });
  });

  it("are complete in a sparse worktree, with a hook's variables", async () => {
    const files = { "a/file": "1", "b/file": "2" };
    const repository = createRepository(files);
    const cwd = join(repository.home, "worktree");
    repository.git("worktree", "add", cwd);
    repository.git("-C", cwd, "sparse-checkout", "set", "--sparse-index", "a");
    const env = { ...repository.env, GIT_DIR: "elsewhere", GIT_INDEX_FILE: "other" };
    expect(await read({ ...repository, cwd, env })).toMatchObject({ changed: [], after: files });
  });

  it("keep only the links that stay inside", async () => {
    const repository = createRepository({ file: "1", "../outside": "secret" });
    const links = {
      inside: "file",
      absolute: join(repository.home, "outside"),
      chain: "absolute",
      up: "..",
      loop: "loop",
    };
    for (const [name, target] of Object.entries(links)) symlinkSync(target, join(repository.cwd, name));
    expect((await read(repository)).after).toEqual({ file: "1", inside: "1" });
    repository.commit();
    expect((await read(repository)).before).toEqual({ file: "1", inside: "1" });
  });

  it("name a submodule only if it changed", async () => {
    const repository = createRepository();
    repository.git(
      "-c",
      "protocol.file.allow=always",
      "submodule",
      "add",
      createRepository({ a: "1" }).cwd,
      "sub",
    );
    repository.commit();
    expect((await read(repository)).unrendered).toEqual([]);
    repository.git("-C", "sub", "commit", "--allow-empty", "-m", "Next");
    const expected = [{ object: "Submodule sub", isAffected: true }];
    expect((await read(repository)).unrendered).toMatchObject(expected);
    repository.commit();
    expect((await read(repository, "HEAD~1")).unrendered).toMatchObject(expected);
  });

  it("have limits", async () => {
    const repository = createRepository({ "a.yaml": "", "b.iso": "" });
    for (const name of ["a.yaml", "b.iso"]) truncateSync(join(repository.cwd, name), MAX_COPY_BYTES + 1);
    repository.git("add", "b.iso");
    expect((await read(repository)).unrendered).toMatchObject([
      { object: "File a.yaml", reason: "it is larger than 16 MiB", isAffected: true },
      { object: "File b.iso", isAffected: false },
    ]);
    expect(() => assertWithinLimits(200_001)).toThrow("the limit is 200000");
    expect(() => assertWithinLimits(1, 2 ** 32)).toThrow("the limit is 2 GiB");
  });

  it("are read without a filter, a monitor, or a write", async () => {
    const repository = createRepository();
    const { git, cwd, home } = repository;
    git("config", "filter.crypt.clean", "tr a-z A-Z");
    repository.commit({
      ".gitattributes": "*.yaml filter=crypt diff=crypt",
      "a.yaml": "one",
      "b.yaml": "two",
    });
    git("config", "filter.crypt.required", "true");
    for (const key of ["filter.crypt.clean", "filter.crypt.process", "diff.crypt.textconv", "core.fsmonitor"])
      git("config", key, `touch ${home}/ran`);
    repository.write({ "b.yaml": "three", new: "1" });
    // Git compares the content of every file that is not older than the index.
    utimesSync(join(cwd, ".git/index"), 1, 1);
    const snapshot = () => listFiles(home).map(({ path, status }) => [path, status.mtimeMs]);
    const untouched = snapshot();
    expect(await read(repository)).toMatchObject({
      changed: ["new"],
      after: { "a.yaml": "ONE", "b.yaml": "TWO" },
      unrendered: [{ object: "File b.yaml", isAffected: true }],
    });
    expect(snapshot()).toEqual(untouched);
  });

  it("trust the base's and untracked files, and none that the change adds", async () => {
    const repository = createRepository({ edited: "1", "../outside": "1" });
    symlinkSync(repository.home, join(repository.cwd, "link"));
    symlinkSync(repository.cwd, join(repository.home, "alias"));
    repository.commit({ edited: "2", added: "2" });
    repository.write({ own: "1" });
    await withTrees(repository, "HEAD~1", async ({ findTrusted, before, root }) => {
      const find = (name: string) => findTrusted(join(root, name));
      for (const name of ["edited", "../alias/edited"]) expect(find(name)).toBe(join(before, "edited"));
      for (const name of ["own", "../outside"]) expect(find(name)).toBe(join(root, name));
      for (const name of ["added", "link/outside"]) expect(find(name)).toBeUndefined();
    });
  });
});

describe("the base", () => {
  it("is the merge base, also during a merge", async () => {
    const repository = createRepository();
    const { git, commit } = repository;
    const first = commit({ a: "1" });
    const second = commit({ b: "1" }, "On main");
    expect((await read(repository)).base).toEqual({ name: "HEAD", commit: second });
    git("switch", "-c", "topic", first);
    commit({ a: "2" }, "On topic");
    const { base, changed, messages } = await read(repository);
    expect([base, changed, messages.match(/On \w+/g)]).toEqual([
      { name: "main", commit: first, tip: second },
      ["a"],
      ["On topic"],
    ]);
    git("merge", "--no-commit", "main");
    expect(await read(repository)).toMatchObject({ base: { commit: second }, changed: ["a"] });
  });

  it.each(["origin", "forge"])(
    "is the main branch of the remote %s, not the pushed branch",
    async (remote) => {
      const clone = createClone("--origin", remote);
      expect((await read(clone)).base).toEqual({ name: `${remote}/main`, commit: clone.main });
    },
  );

  it("is a pull request's target", async () => {
    const clone = createClone();
    const readFor = (GITHUB_BASE_REF: string) => read({ ...clone, env: { ...clone.env, GITHUB_BASE_REF } });
    expect((await readFor("topic")).base.name).toBe("origin/topic");
    await expect(readFor("other")).rejects.toThrow("origin/other is not a known branch");
  });

  it("is not guessed among other branches", async () => {
    const repository = createRepository({}, "--initial-branch=trunk");
    expect((await read(repository)).base.name).toBe("HEAD");
    repository.git("switch", "-c", "topic");
    await expect(read(repository)).rejects.toMatchObject({ code: "diff/no-base" });
  });

  it.each(["typo", "--all", "main..HEAD", "HEAD:a", ""])("cannot be %j", async (base) => {
    await expect(read(createRepository({ a: "1" }), base)).rejects.toMatchObject({ code: "diff/no-base" });
  });

  it.each([
    ["--depth=1", "fetch --unshallow origin '+refs/heads/*:refs/remotes/origin/*'"],
    ["--filter=blob:none", "fetch --refetch --no-filter"],
  ])("is missing after git clone %s, until the hint is followed", async (option, command) => {
    const clone = createClone(option);
    await expect(read(clone)).rejects.toMatchObject({
      code: "diff/incomplete-clone",
      hint: expect.stringContaining(command),
    });
    clone.git(...command.replaceAll("'", "").split(" "));
    expect((await read(clone)).changed).toEqual(["a"]);
  });

  it("needs a repository with a commit and without conflicts", async () => {
    const repository = createRepository();
    const { git, commit, home } = repository;
    await expect(read({ ...repository, cwd: home })).rejects.toMatchObject({ code: "diff/no-repository" });
    await expect(read(repository)).rejects.toThrow("has no commits");
    git("branch", "topic", commit({ a: "1" }));
    commit({ a: "2" });
    git("switch", "topic");
    commit({ a: "3" });
    expect(() => git("merge", "main")).toThrow("git merge");
    await expect(read(repository)).rejects.toMatchObject({ code: "diff/conflicts" });
  });
});
