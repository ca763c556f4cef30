import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { hugoHint, parseHugoWarnings, remoteWarnings } from "./hugo-messages.ts";
import { extractCause } from "./site-program.ts";

let tree: string;

beforeEach(async () => {
  tree = await mkdtemp(join(tmpdir(), "castle-hint-"));
});
afterEach(() => rm(tree, { recursive: true, force: true }));

const denied = (url: string) =>
  `WARN  Failed to fetch "${url}": access denied: "${url}" is not whitelisted in policy "security.http.urls"\n`;

it("blocked remote resources cause one warning that lists their hosts", () => {
  const output =
    denied("https://a.example/1.png") + denied("https://a.example/2.png") + denied("https://b.example/");
  expect(remoteWarnings(output)).toEqual([expect.stringContaining("remote: [a.example, b.example]")]);
  expect(remoteWarnings("WARN  deprecated: languageCode\n")).toEqual([]);
});

const hintFor = (message: string) => hugoHint({ message, tree, version: "0.165.0" });

describe("an error of Hugo has a hint", () => {
  it.each([
    [
      "files of the network",
      'error calling GetRemote: access denied: "https://fonts.example.org/a.ttf" is not whitelisted in policy "security.http.urls"\naccess denied: "http://127.0.0.1:8000/b" is not whitelisted in policy "security.http.urls"',
      "remote: [fonts.example.org, 127.0.0.1:8000]",
    ],
    [
      "a theme that is not in the commit",
      'failed to load modules: module "terminal" not found in "themes/terminal"; either add it as a Hugo Module',
      "git submodule add THEME-URL themes/terminal",
    ],
    [
      "a theme that the configuration does not name",
      'failed to extract shortcode: template for shortcode "gallery" not found',
      "the shortcode gallery comes from a theme",
    ],
    [
      "modules without Go",
      'failed to load modules: failed to download modules: binary with name "go" not found in PATH',
      "put Go on PATH to download them, or vendor them: hugo mod vendor",
    ],
    [
      "modules that Go does not get",
      'failed to load modules: failed to get ["example.org/theme@upgrade"]: exit status 1',
      "check the error from Go, or vendor them: hugo mod vendor",
    ],
    [
      "stylesheets made by npm's packages",
      'POSTCSS: failed to transform "/a.css" (text/css). You need to install PostCSS: binary with name "postcss" not found in PATH',
      'build: [sh, -c, "npm ci && hugo --minify"]',
    ],
    ["a theme of another age", 'no such template "_internal/disqus.html"', "older than Hugo 0.165.0"],
    ["anything else", '"content/a.md:5:1": no such shortcode', "fix the site, then commit and push"],
  ])("%s", async (_what, message, hint) => {
    expect(await hintFor(message)).toContain(hint);
  });

  it.each([
    ["netlify.toml", '[context.production.environment]\nHUGO_VERSION = "0.92.1"\n', "0.92.1"],
    [
      ".github/workflows/pages.yaml",
      "      - uses: some/setup-hugo@v3\n        with: { hugo-version: '0.119' }\n",
      "0.119.0",
    ],
    [".tool-versions", "nodejs 20.1.0\nhugo extended_0.111.3\n", "0.111.3"],
    ["Dockerfile", "FROM hugomods/hugo:std-0.128.2 AS builder\n", "0.128.2"],
  ])("to use the Hugo version that %s names", async (file, text, version) => {
    await mkdir(dirname(join(tree, file)), { recursive: true });
    await writeFile(join(tree, file), text);
    const hint = await hintFor('no such template "_internal/disqus.html"');
    expect(hint).toContain(`from ${file}: set hugo: "${version}" in castle.lock`);
  });

  it("that does not suggest the Hugo version that failed", async () => {
    await writeFile(join(tree, ".tool-versions"), "hugo 0.165.0\n");
    expect(await hintFor('"content/a.md:5:1": no such shortcode')).toBe("fix the site, then commit and push");
  });
});

const TREE = "/tmp/castle-release-x/work/tree";

it("each Hugo warning is reported once, in full, with paths relative to the site", () => {
  const output = `WARN  deprecated: .Site.Author was deprecated in Hugo v0.124.0
Start building sites …
hugo v0.165.0-0123+extended linux/amd64 BuildDate=unknown

WARN  Raw HTML omitted while rendering "${TREE}/content/one.md:12:3"
You can suppress this warning by adding the following to your site configuration:
ignoreLogs = ['warning-goldmark-raw-html']
WARN  deprecated: .Site.Author was deprecated in Hugo v0.124.0
                  │ EN
──────────────────┼────
 Pages            │  7
Total in 12 ms`;
  expect(parseHugoWarnings(output, TREE)).toEqual([
    "Hugo: deprecated: .Site.Author was deprecated in Hugo v0.124.0",
    `Hugo: Raw HTML omitted while rendering "content/one.md:12:3"
You can suppress this warning by adding the following to your site configuration:
ignoreLogs = ['warning-goldmark-raw-html']`,
  ]);
});

it("only the first 20 warnings are shown, and the rest are counted", () => {
  const output = Array.from({ length: 500 }, (_, index) => `WARN  page ${index}`).join("\n");
  const warnings = parseHugoWarnings(output, TREE);
  expect(warnings).toHaveLength(21);
  expect(warnings.at(-1)).toBe("Hugo: 480 more warnings");
});

it("the warning about a home page without a layout is listed first", () => {
  const others = Array.from({ length: 30 }, (_, index) => `WARN  page ${index}`);
  const noLayout = 'found no layout file for "html" for kind "home": You should create a template file';
  const warnings = parseHugoWarnings([...others, `WARN  ${noLayout}`].join("\n"), TREE);
  expect(warnings.slice(0, 3)).toEqual([`Hugo: ${noLayout}`, "Hugo: page 0", "Hugo: page 1"]);
  expect(warnings.at(-1)).toBe("Hugo: 11 more warnings");
});

it("the cause of a failed build is not lost among warnings", () => {
  const warnings = Array.from({ length: 50 }, (_, index) => `WARN  page ${index}`).join("\n");
  const output = `ERROR "${TREE}/content/a.md:5:1": no such shortcode\n${warnings}\n`;
  expect(extractCause(output, TREE)).toBe('ERROR "content/a.md:5:1": no such shortcode');
  expect(extractCause("WARN  old\nsh: vite: not found\n", TREE)).toBe("sh: vite: not found");
});

it("a long error is quoted from its first line", () => {
  const advice = Array.from({ length: 30 }, (_none, line) => `Line ${line} of what to do instead`).join("\n");
  const old = `Error: from config: MediaType.Suffix is removed. It was used as way\nto name a type.\n\n${advice}\nTotal in 1 ms`;
  expect(extractCause(old, TREE)).toBe(
    "Error: from config: MediaType.Suffix is removed. It was used as way\nto name a type.",
  );
  const modules = `go: example.org/theme: exit status 128\nERROR failed to load modules: exit status 128:\n\tfatal: could not read Username\n`;
  expect(extractCause(modules, TREE)).toContain("fatal: could not read Username");
  const denied =
    'ERROR access denied: "a" is not whitelisted in policy "b"; the current security configuration is:\n\n[security]\n';
  expect(extractCause(denied, TREE)).toBe('ERROR access denied: "a" is not whitelisted in policy "b"');
});
