import { existsSync, readdirSync, readFileSync } from "node:fs";
import { appendFile, mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join, relative, resolve } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { partsCatalogue } from "../../src/parts/catalogue.ts";
import { recipeKeys } from "../../src/parts/recipe-key.ts";
import { run } from "../../src/support/run.ts";
import { copyCheckout, packCheckout } from "../fixtures/installed-package.ts";
import { ROOT } from "../suite.ts";

const SECRET = "planted private key";
/** What castle and its operator leave beside a spec. */
const LEFTOVERS = [
  ".castle/fortress/talos/fortress-cp-1.yaml",
  ".castle/fortress/talosconfig",
  ".castle/fortress/terraform/terraform.tfstate",
  ".castle/fortress/gitops/README.md",
  ".castle/ledger.json",
  ".env",
  "fortress.secrets.age",
  "fortress.backups/fortress-1.tar.age",
  "rendered/talos/fortress-cp-1.yaml",
  "blog-src/.git/config",
  "blog-src/castle.lock",
  "castle.lock",
  "identity",
  "kubeconfig",
  "talosconfig",
  "secrets.yaml",
  "secrets.json",
  "terraform.tfstate",
  "tls.key",
  "up.log",
];
const PLACES = [
  ".",
  "bin",
  "dist",
  "docs",
  "docs/schemas",
  ...["", "lab", "rack", "blog", "blog/content"].map((name) => `examples/${name}`),
  ...["", "nginx", "placeholder", "talos", "talos/instead"].map((name) => `parts/${name}`),
];

const folder = await mkdtemp(join(tmpdir(), "castle-package-"));
const [checkout, unpacked] = [join(folder, "checkout"), join(folder, "package")];
const castle = (...args: string[]) => run(join(unpacked, "bin/castle.js"), args, { cwd: folder });
const git = (...args: string[]) => run("git", args, { cwd: checkout });
const readBuilt = (root: string, file: string) => readFileSync(join(root, "dist", file));
let sources: readonly string[];

function listFiles(root: string): readonly string[] {
  return readdirSync(root, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => relative(root, join(parentPath, name)));
}

beforeAll(async () => {
  sources = await copyCheckout(checkout);
  await git("init");
  await git("add", "scripts", ".gitattributes");
  await git("-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-m", "Add the scripts");
  const planted = PLACES.flatMap((place) => LEFTOVERS.map((file) => join(place, file)));
  for (const file of [...planted, "examples/blog-src/content/draft.md", "examples/mine/castle.yaml"]) {
    await mkdir(dirname(join(checkout, file)), { recursive: true });
    await writeFile(join(checkout, file), SECRET);
  }
  await run("tar", ["-xzf", await packCheckout(checkout)], { cwd: folder });
});
afterAll(() => rm(folder, { recursive: true, force: true }));

test("the package holds no state, backup or secret", () => {
  const packed = listFiles(unpacked);
  expect(packed).toContain("dist/main.js");
  expect(packed.filter((file) => readFileSync(join(unpacked, file)).includes(SECRET))).toEqual([]);
});

test("the package holds the build, parts, examples and docs; `files` of package.json lists them", () => {
  const built = listFiles(join(checkout, "dist")).filter((file) => !LEFTOVERS.includes(file));
  const needed = [
    ...built.map((file) => `dist/${file}`),
    ...sources.filter((file) => /^(bin|parts|examples|docs)\/|^LICENSE$/.test(file)),
  ];
  // npm would install this one as .npmignore.
  expect(needed.filter((file) => !existsSync(join(unpacked, file)))).toEqual(["examples/blog/.gitignore"]);
});

test("the package has the license of each library in its bundles", () => {
  const text = readBuilt(unpacked, "THIRD-PARTY-LICENSES.txt").toString();
  const maps = listFiles(join(unpacked, "dist")).filter((file) => file.endsWith(".js.map"));
  const names = maps.flatMap(
    (file) =>
      readBuilt(unpacked, file)
        .toString()
        .match(/(?<=node_modules\/)(?:@[^/]+\/)?\w[^/]*/g) ?? [],
  );
  expect(names).toContain("zod");
  // Only the dashboard has Preact.
  expect([...new Set(names), "preact"].filter((name) => !text.includes(`\n${name} `))).toEqual([]);
  for (const file of ["preact/LICENSE", "es-toolkit/NOTICE", "undici/lib/web/fetch/LICENSE"])
    expect(text).toContain(readFileSync(join(ROOT, "node_modules", file), "utf8").trim());
  expect(text).not.toContain("\nvitest ");
});

test("the package and a checkout use the same parts", async () => {
  const [packed, own] = await Promise.all(
    [unpacked, ROOT].map((root) =>
      recipeKeys({ catalogue: partsCatalogue, modules: join(root, "parts"), architecture: "amd64" }),
    ),
  );
  expect(packed).toEqual(own);
});

test("the examples and a new spec are valid, and name the package's schema", async () => {
  await castle("init");
  for (const spec of [
    "castle.yaml",
    "package/examples/lab/castle.yaml",
    "package/examples/rack/castle.yaml",
  ]) {
    expect((await castle("validate", "-f", spec)).stdout).toContain("is valid");
    const schema = /\$schema=(\S+)/.exec(readFileSync(join(folder, spec), "utf8"))?.[1] ?? "";
    const url = new URL(schema, `file://${resolve(folder, spec)}`);
    expect(url.pathname).toContain(unpacked);
    expect(JSON.parse(readFileSync(url, "utf8"))).toHaveProperty("title", "castle.yaml");
  }
});

test("castle --version names the commit that was packed", async () => {
  const commit = (await git("rev-parse", "HEAD")).stdout.slice(0, 8);
  expect((await castle("--version")).stdout.trim()).toBe(`${manifest.version}+${commit}`);
});

test("a build outside Git differs only in the commit, so that a new commit restarts nothing", async () => {
  await rm(join(checkout, ".git"), { recursive: true });
  await run("node", ["scripts/bundle.js"], { cwd: checkout });
  const changed = listFiles(join(unpacked, "dist")).filter(
    (file) => !readBuilt(unpacked, file).equals(readBuilt(checkout, file)),
  );
  expect(changed).toEqual(["commit.txt"]);
  const { stdout } = await run("node", ["bin/castle.js", "--version"], { cwd: checkout });
  expect(stdout.trim()).toBe(manifest.version);
});

test("the build fails for a library without a license text", async () => {
  const library = join(checkout, "dashboard/node_modules/bare");
  await mkdir(library, { recursive: true });
  await writeFile(
    join(library, "package.json"),
    JSON.stringify({ name: "bare", version: "1.0.0", license: "MIT" }),
  );
  await writeFile(join(library, "index.js"), "console.log(1);");
  await appendFile(join(checkout, "dashboard/app.tsx"), 'import "bare";');
  await expect(run("node", ["scripts/bundle.js"], { cwd: checkout })).rejects.toThrow("bare 1.0.0 (MIT)");
});
