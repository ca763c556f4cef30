import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import * as fc from "fast-check";
import { afterEach, beforeEach, expect, it } from "vitest";
import { fakeTerminal } from "../../../../test/fixtures/cli-context.ts";
import { createPublishHost } from "../publish-target.ts";
import { LAYOUT, type SiteLock, parseSiteLock, renderSiteLock } from "../../../formats/site-lock.ts";
import { pinSite, planSiteLock } from "./pin-site.ts";

const BASE = `registry.lan:5000/castle/nginx@sha256:${"ab".repeat(32)}`;
let folder: string;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "castle-lock-"));
});
afterEach(() => rm(folder, { recursive: true, force: true }));

it("a rendered lock is parsed back unchanged (property)", () => {
  const output = fc.stringMatching(/^[a-z]{1,5}(?:\/[a-z]{1,5})?$/);
  const build: fc.Arbitrary<Pick<SiteLock, "build" | "hugo" | "remote">> = fc.oneof(
    fc.constant({ build: { kind: "hugo" as const }, hugo: "0.165.0" }),
    fc.constant({
      build: { kind: "hugo" as const },
      hugo: "0.165.0",
      remote: ["fonts.lan", "127.0.0.1:8000"],
    }),
    fc.record({ build: fc.record({ kind: fc.constant("none" as const), output }) }),
    fc.record({
      build: fc.record({
        kind: fc.constant("command" as const),
        command: fc.array(fc.string(), { minLength: 1, maxLength: 4 }),
        output,
      }),
    }),
  );
  fc.assert(
    fc.property(build, fc.option(fc.array(fc.string(), { maxLength: 3 })), (chosen, notSecret) => {
      const lock: SiteLock = {
        layout: LAYOUT,
        base: BASE,
        ...chosen,
        ...(notSecret === null ? {} : { notSecret }),
      };
      expect(parseSiteLock(renderSiteLock(lock))).toEqual({ ok: true, lock });
    }),
  );
});

it.each([
  ["layout: 1\nbase: nginx:stable-alpine\nbuild: none\n", 2, "an image with its digest"],
  [`layout: new\nbase: ${BASE}\nbuild: none\n`, 1, "a layout number"],
  [`layout: 1\nbase: ${BASE}\nbuild: jekyll\n`, 3, "hugo, none, or a command"],
  [`layout: 1\nbase: ${BASE}\nbuild: hugo\nhugo: latest\n`, 4, "an exact version"],
  [`layout: 1\nbase: ${BASE}\nbuild: none\noutput: ../..\n`, 4, "inside the repository"],
  [`layout: 1\nbase: ${BASE}\nbuild: hugo\n`, 1, "required with `build: hugo`"],
  [`layout: 1\nbase: ${BASE}\nbuild: [make]\n`, 1, "required with a build command"],
  [
    `layout: 1\nbase: ${BASE}\nbuild: hugo\nhugo: "0.165.0"\nremote: ["https://a.lan/"]\n`,
    5,
    "without https://",
  ],
  [`layout: 1\nbase: ${BASE}\nbuild: none\nremote: [a.lan]\n`, 4, "only allowed with `build: hugo`"],
  [`layout: 1\nbase: ${BASE}\nbuild: none\nports: 80\n`, 4, "a list, such as [80]"],
  [`layout: 1\nlayout: 1\n`, 2, "unique"],
])("an invalid lock is reported with the line of the error: %s", (text, line, message) => {
  const parsed = parseSiteLock(text);
  expect(parsed).toMatchObject({
    ok: false,
    problems: expect.arrayContaining([{ line, message: expect.stringContaining(message) }]),
  });
});

it("a lock detects the kind of site in a folder, and keeps the user's settings", async () => {
  const digest = `sha256:${"cd".repeat(32)}`;
  const base = `castle.local/nginx-base@${digest}`;
  const wishes = { folder, chooseBase: async () => base, hugo: "0.165.0" };
  await mkdir(join(folder, "config/_default"), { recursive: true });
  await writeFile(join(folder, "config/_default/hugo.toml"), "title = 'x'\n");
  const plan = await planSiteLock(wishes);
  expect(plan.lock).toEqual({ layout: LAYOUT, base, build: { kind: "hugo" }, hugo: "0.165.0" });
  expect(plan.same).toBe(false);
  await writeFile(plan.path, plan.text);
  expect((await planSiteLock(wishes)).same).toBe(true);
  await writeFile(
    plan.path,
    `${plan.text}notSecret:\n  - "a.html: private-key"\nremote: [fonts.lan]\nports: [80]\n`,
  );
  const newer = await planSiteLock({ ...wishes, hugo: "0.166.0" });
  expect(newer.lock).toMatchObject({
    hugo: "0.166.0",
    notSecret: ["a.html: private-key"],
    remote: ["fonts.lan"],
    ports: [80],
  });
});

async function planFor(files: Readonly<Record<string, string>>, isSubfolder = false) {
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(join(folder, path)), { recursive: true });
    await writeFile(join(folder, path), text);
  }
  return planSiteLock({ folder, chooseBase: async () => BASE, hugo: "0.165.0", isSubfolder });
}

const npm = (name: string, scripts = {}) => JSON.stringify({ devDependencies: { [name]: "1" }, scripts });

it.each([
  [{ "mkdocs.yml": "site_dir: www" }, "mkdocs build -d site", "site"],
  [
    { "astro.config.mjs": "export default { output: 'static', outDir: './www' }" },
    "sh -c npm install && npx astro build",
    "www",
  ],
  [
    { ".eleventy.js": 'dir: { input: "src", output: "out" }' },
    "sh -c npm install && npx @11ty/eleventy",
    "out",
  ],
  [{ "astro.config.mjs": "[katex, { output: 'html' }]" }, "sh -c npm install && npx astro build", "dist"],
  [{ "vite.config.js": "build: { outDir: '..' }" }, "sh -c npm install && npx vite build", "dist"],
  [
    { "docs/.vitepress/config.ts": "", "package.json": npm("vitepress", { build: "tsc" }) },
    "sh -c npm install && npx vitepress build docs",
    "docs/.vitepress/dist",
  ],
  [
    { "pelicanconf.py": "" },
    'pelican -o output -e DRAFT_SAVE_AS="" DRAFT_LANG_SAVE_AS="" DRAFT_PAGE_SAVE_AS="" DRAFT_PAGE_LANG_SAVE_AS=""',
    "output",
  ],
  [
    { "pelicanconf.py": "", "publishconf.py": "" },
    expect.stringMatching(/^pelican -s publishconf.py .*DRAFT/),
    "output",
  ],
  [{ "docs/source/conf.py": "" }, "sphinx-build -M html docs/source _build", "_build/html"],
  [
    { "docs/_config.yml": "", Gemfile: "" },
    expect.stringMatching(/ bundle exec jekyll build -s docs -d _site$/),
    "_site",
  ],
  [
    { "package.json": npm("astro", { build: "astro build" }), "package-lock.json": "" },
    "sh -c npm ci && npm run build",
    "dist",
  ],
  [
    { "package.json": npm("@11ty/eleventy"), "pnpm-lock.yaml": "" },
    "sh -c pnpm install --frozen-lockfile && npx @11ty/eleventy",
    "_site",
  ],
  [
    { "docs/.vitepress/config.ts": "" },
    "sh -c npm install && npx vitepress build docs",
    "docs/.vitepress/dist",
  ],
  [{ "_config.yml": "", "package.json": npm("hexo") }, "sh -c npm install && npx hexo generate", "public"],
  [
    { "_config.yml": "", "index.html": "" },
    "env LC_ALL=C.UTF-8 JEKYLL_ENV=production jekyll build -s . -d _site",
    "_site",
  ],
  [{ "config.toml": 'base_url = "/"', "content/a.md": "" }, "zola build --force -o public", "public"],
  [
    { "book.toml": "", "castle.lock": `layout: 2\nbase: ${BASE}\nbuild: none\noutput: .\n` },
    "mdbook build -d book",
    "book",
  ],
  [{ "mkdocs.yml": "", "castle.lock": "build: [make]\noutput: www" }, "make", "www"],
  [{ "mkdocs.yml": "", "castle.lock": `base: ${BASE}\nbuild: [make]\noutput: www` }, "make", "www"],
])("a lock for %j builds with %s", async (files, command, output) => {
  const { build } = (await planFor(files)).lock;
  expect(build.kind === "command" && [build.command.join(" "), build.output]).toEqual([command, output]);
});

it("a lock does not publish a repository's root unasked", async () => {
  const files = { "index.html": "", "config.json": "{}" };
  await expect(planFor(files)).rejects.toMatchObject({
    code: "source/unknown-build",
    hint: expect.stringContaining("castle publish --lock --pages FOLDER"),
  });
  const whole = { kind: "none", output: "." };
  expect((await planFor(files, true)).lock.build).toEqual(whole);
  expect((await planFor({ "castle.lock": "build: none\n" })).lock.build).toEqual(whole);
});

it.each([{ "go.mod": "" }, { "content/a.md": "", "templates/a.md": "" }])(
  "a config.toml beside %j is Hugo's",
  async (files) => {
    const { lock } = await planFor({ ...files, "config.toml": 'baseURL = "/"\n[params]\nbase_url = "/"' });
    expect(lock.build).toEqual({ kind: "hugo" });
  },
);

it("a lock does not keep a root without a home page", async () => {
  await expect(planFor({ "castle.lock": "build: none\n", "src/a.html": "" })).rejects.toMatchObject({
    code: "source/unknown-build",
  });
});

it("a lock that was started by hand keeps its ports, or has its mistake named", async () => {
  await expect(planFor({ "castle.lock": "build: make html\noutput: www\n" })).rejects.toThrow(
    "castle.lock:1: build: hugo, none, or a command as a list",
  );
  expect((await planFor({ "castle.lock": "ports: [80]\n", "mkdocs.yml": "" })).lock.ports).toEqual([80]);
});

it.each([
  ["docs", "is source for Jekyll"],
  ["notes", "has no home page"],
  ["docs/index.html", "is not a folder"],
])("--pages %s is refused", async (pages, reason) => {
  await planFor({ "docs/_drafts/a.md": "", "docs/index.html": "", "notes/a.html": "", "mkdocs.yml": "" });
  const host = createPublishHost(fakeTerminal({ cwd: folder }).context, undefined);
  await expect(pinSite(host, folder, undefined, pages)).rejects.toThrow(reason);
});

it("a lock with a build command keeps its Hugo", async () => {
  const { text } = await planFor({ "castle.lock": 'build: [make]\noutput: public\nhugo: "0.165.0"\n' });
  expect(text).toMatch(/^hugo: 0.165.0$/m);
});

const digestOf = (hex: string) => `sha256:${hex.repeat(32)}`;

it("a lock pins the current default base, and keeps a base that the user chose", async () => {
  const pin = (hex: string) =>
    planSiteLock({ folder, chooseBase: async () => `castle.local/nginx-base@${digestOf(hex)}`, hugo: "" });
  await writeFile(join(folder, "mkdocs.yml"), "");
  const { path, text } = await pin("01");
  await writeFile(path, text);
  expect((await pin("02")).lock.base).toBe(`castle.local/nginx-base@${digestOf("02")}`);
  // Of an older layout too: what is new is the layout, not the choice.
  await writeFile(path, `layout: 1\nbase: ${BASE}\nbuild: none\n`);
  expect((await pin("02")).lock).toMatchObject({ layout: LAYOUT, base: BASE });
});
