import { chmodSync, cpSync, readdirSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { execa } from "execa";
import { expect, it } from "vitest";
import { documentShape, documents } from "../../src/cli/documents.ts";
import { resolvePaths } from "../../src/cluster/context/context.ts";
import { CHANGES, createChange, createRepository } from "../fixtures/diff-repository.ts";
import { canRunLab, part } from "../fixtures/parts.ts";

const INSTALLATION = join(import.meta.dirname, "../..");
const executable = join(INSTALLATION, "bin/castle.js");
const CASTLE_PARTS = resolvePaths({ env: process.env, executable }).parts;
const { CASTLE_TEST_DOCUMENTS } = process.env;
const CASES = readdirSync(CHANGES, { recursive: true, encoding: "utf8" }).flatMap(
  (path) => /^(.*)\/expected\.txt$/.exec(path)?.[1] ?? [],
);

function diff({ cwd, env }: ReturnType<typeof createRepository>, ...words: readonly string[]) {
  return execa(process.execPath, [executable, "diff", ...words], {
    cwd,
    env: { ...env, CASTLE_PARTS, CASTLE_PARTS_SOURCE: "build", CASTLE_TEST_DOCUMENTS },
    extendEnv: false,
    reject: false,
  });
}

it.each(CASES)("gives the expected result for %s", async (name) => {
  const danger = /^dangerous: (\S+)/.exec(readFileSync(join(CHANGES, name, "expected.txt"), "utf8"))?.[1];
  const { stdout, exitCode } = await diff(createChange(name), "-o", "json");
  const document = documentShape("RepositoryDiff").parse(JSON.parse(stdout));
  expect(document).toEqual(JSON.parse(stdout));
  const { data, problems, unrendered } = documents.RepositoryDiff.parse(document);
  expect(JSON.stringify([...data, ...problems])).toMatch(danger ?? /^\[\]$/);
  expect(unrendered.filter(({ isAffected }) => isAffected)).toEqual([]);
  expect(exitCode).toBe(danger === undefined ? 0 : 3);
});

it("accepts a deletion by a flag, or by a trailer until its commit is merged", async () => {
  const repository = createChange("kustomization-renamed");
  const { stdout } = await diff(repository);
  const [trailer = "", value = ""] = /Castle-Accept: (.*)/.exec(stdout) ?? [];
  const flagged = await diff(repository, "--accept", value, "--accept", "Namespace/typo");
  expect(flagged.stdout).toMatch(/recipe-store.*\(accepted\)[^]*Namespace\/typo: matches nothing/);
  expect(flagged.exitCode).toBe(0);
  repository.commit({}, `Rename\n\n${trailer}`);
  expect((await diff(repository)).exitCode).toBe(0);
  repository.git("branch", "--force", "main");
  repository.git("revert", "HEAD");
  expect(await diff(repository)).toMatchObject({ exitCode: 3, stdout: expect.stringContaining(trailer) });
});

const formatSecret = (value: string) =>
  `apiVersion: v1\nkind: Secret\nmetadata: { name: login, namespace: default }\nimmutable: true\nstringData:\n  word: ${value}\n`;

it.each(["text", "json", "markdown"])("prints no value of a Secret as %s", async (format) => {
  const file = "clusters/home/login.yaml";
  const repository = createChange("routine-update", { [file]: formatSecret("walrus-old") });
  for (const value of ["walrus-new", '"walrus-open', "*walrus", "{ walrus"]) {
    repository.write({ [file]: formatSecret(value) });
    const { stdout, stderr, exitCode } = await diff(repository, "-o", format);
    expect(stdout).toContain("login");
    expect(stdout + stderr).not.toMatch(new RegExp(`walrus|${btoa("walrus")}`));
    expect(exitCode).toBe(3);
  }
});

it("says that a repository has no Flux or Argo CD objects", async () => {
  const repository = createRepository({ "login.yaml": formatSecret("a") });
  repository.git("rm", "login.yaml");
  expect((await diff(repository)).stdout).toContain("no Flux or Argo CD objects");
});

it.each([
  ["--rehearse", "--rehearse needs it"],
  ["--backup=newest", "add --rehearse"],
  ["mian", "mian is not a known branch"],
])("explains why %s does not work", async (word, text) => {
  expect(await diff(createRepository({}), word)).toMatchObject({
    exitCode: 2,
    stdout: "",
    stderr: expect.stringContaining(text),
  });
});

it.runIf(canRunLab)("runs without root, in a repository and a home that it cannot write to", async () => {
  const { home, cwd, env, git } = createChange("namespace-pruned");
  for (const name of ["bin", "dist", "package.json"])
    cpSync(join(INSTALLATION, name), join(home, name), { recursive: true });
  cpSync(await part("kubectl"), join(home, "bin/kubectl"));
  cpSync(process.execPath, join(home, "bin/node"));
  git("config", "--global", "safe.directory", cwd);
  chmodSync(home, 0o755);
  const result = await execa(join(home, "bin/castle.js"), ["diff"], {
    cwd,
    env: { HOME: home, PATH: [join(home, "bin"), env.PATH].join(delimiter), CASTLE_PARTS_SOURCE: "build" },
    extendEnv: false,
    uid: 65_534,
    gid: 65_534,
    reject: false,
  });
  expect(result).toMatchObject({ exitCode: 3, stdout: expect.stringMatching(/book-files: deleted/) });
});
