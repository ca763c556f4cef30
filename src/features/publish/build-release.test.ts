import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { gitEnvironment } from "../../../test/fixtures/git-remote.ts";
import { writeFakeBase } from "../../../test/fixtures/site-base.ts";
import { SiteSource } from "../../../test/fixtures/site-source.ts";
import { buildRelease, type ReleaseOptions } from "./build-release.ts";
import { readSiteLock } from "./lock/site-lock.ts";
import { renderSiteLock, LAYOUT, type SiteBuild, type SiteLock } from "../../formats/site-lock.ts";
import { releaseAnnotations } from "./release.ts";
import { checkSource } from "./source/check-source.ts";

let source: SiteSource;
let digest: string;
let runs = 0;

beforeEach(async () => {
  source = await SiteSource.create({ "index.html": "<h1>One</h1>", "README.md": "Pages\n" });
  digest = await writeFakeBase(join(source.home, "base"));
});
afterEach(() => source.remove());

async function build(
  siteBuild: SiteBuild,
  more: Partial<ReleaseOptions & Omit<SiteLock, "hugo">> = {},
  pinned: Partial<SiteLock> = {},
) {
  const lock: SiteLock = {
    layout: more.layout ?? LAYOUT,
    base: `registry.lan/castle/nginx@${digest}`,
    build: siteBuild,
    notSecret: more.notSecret,
    ...pinned,
  };
  await source.commit({ "castle.lock": renderSiteLock(lock) }).catch(() => undefined);
  await source.git("push", "-q");
  const facts = await checkSource(source.access);
  const access = { environment: gitEnvironment };
  runs += 1;
  return buildRelease({
    site: "blog",
    source: facts,
    lock: await readSiteLock(facts, access),
    base: join(source.home, "base"),
    work: join(source.home, `work-${runs}`),
    cache: join(source.home, "cache"),
    hugo: () => Promise.resolve(undefined),
    ...access,
    ...more,
  });
}

const none: SiteBuild = { kind: "none", output: "." };
const command = (script: string): SiteBuild => ({
  kind: "command",
  command: ["sh", "-c", script],
  output: "dist",
});

it("publishes a folder as it is, without the repository's own files", async () => {
  await source.commit({ ".gitignore": "dist/\n", Dockerfile: "FROM x\n", "posts/a.html": "<p>a</p>" });
  const release = await build(none);
  expect(release.files.map(({ path }) => path)).toEqual(["README.md", "index.html", "posts/a.html"]);
  expect(release.pages).toBe(2);
  expect(release.tag).toBe(`blog-${release.commit.slice(0, 12)}`);
});

it("runs a custom build command with the commit's time and without the user's environment", async () => {
  const environment = { ...gitEnvironment, TOKEN: "hunter2", TZ: "Asia/Tokyo", LC_ALL: "de_DE.UTF-8" };
  const script = `mkdir dist && { env | grep -E '^(SOURCE|TZ|LC|TOKEN)'; date -d @0 +%H; } > dist/env.html && cp index.html dist/`;
  const release = await build(command(script), { environment });
  const text = await readFile(join(source.home, `work-${runs}`, "tree/dist/env.html"), "utf8").catch(String);
  expect(text).toContain(
    `SOURCE_DATE_EPOCH=${Date.parse(release.annotations["org.opencontainers.image.created"] ?? "") / 1000}\n`,
  );
  expect(text).toContain("TZ=UTC\n");
  expect(text).toContain("LC_ALL=C\n");
  expect(text).toMatch(/\n00\n$/);
  expect(text).not.toContain("hunter2");
});

it("gives a build command the user's proxy, registries and Python packages, and prints no password", async () => {
  const proxy = "http://me:hunter2@proxy.test:3128";
  const environment = {
    ...gitEnvironment,
    HOME: "/home/me",
    https_proxy: proxy,
    npm_config_registry: "http://npm.test",
  };
  const script = "echo $https_proxy $npm_config_registry $PYTHONUSERBASE $NPM_CONFIG_USERCONFIG; false";
  await expect(build(command(script), { environment })).rejects.toMatchObject({
    message: expect.stringContaining(
      "http://***@proxy.test:3128 http://npm.test /home/me/.local /home/me/.npmrc",
    ),
    hint: expect.stringContaining("empty HOME"),
  });
});

it("puts the lock's Hugo on the PATH of a build command", async () => {
  const program = join(source.home, "part/hugo");
  await mkdir(join(source.home, "part"));
  await writeFile(program, "#!/bin/sh\nmkdir dist && echo Pinned > dist/index.html\n", { mode: 0o755 });
  const { pages } = await build(command("hugo"), { hugo: async () => program }, { hugo: "0.1.0" });
  expect(pages).toBe(1);
});

it.each([
  ["Jekyll", { "_drafts/plan.md": "Not yet" }],
  ["Vite", { "vite.config.ts": "" }],
])("refuses to publish the source of a %s site, although it has a home page", async (name, files) => {
  await source.commit({ ...files, "www/index.html": "Finished" });
  await expect(build(none)).rejects.toMatchObject({
    code: "build/source-tree",
    message: expect.stringContaining(name),
  });
  expect((await build({ kind: "none", output: "www" })).files).toMatchObject([{ path: "index.html" }]);
});

it("refuses to publish a whole repository without a home page", async () => {
  await source.git("mv", "index.html", "template.html");
  await expect(build(none)).rejects.toMatchObject({ code: "build/source-tree", exitCode: 20 });
});

it("leaves out the settings for other hosts, with a warning", async () => {
  await source.commit({ _redirects: "/old /new", "docs/_headers": "An example" });
  const { files, warnings } = await build(none);
  expect(files.map(({ path }) => path)).toEqual(["README.md", "docs/_headers", "index.html"]);
  expect(warnings).toEqual([expect.stringMatching(/have no effect.*: _redirects$/)]);
});

it("builds the same image twice, in another folder and another umask", async () => {
  const script =
    "umask 077; mkdir -p dist/css && echo '<p>x</p>' > dist/index.html && echo 'a{}' > dist/css/a.css";
  const first = await build(command(script));
  const again = await build(command(script), { cache: join(source.home, "other cache") });
  expect(again.digest).toBe(first.digest);
});

it("reports the output of a failed build command", async () => {
  await expect(build(command("echo index.html:3: no such tag >&2; exit 3"))).rejects.toMatchObject({
    code: "build/failed",
    exitCode: 20,
    message: expect.stringContaining("index.html:3: no such tag"),
  });
});

it("refuses an output without pages", async () => {
  await expect(build(command("true"))).rejects.toMatchObject({ code: "build/no-pages", exitCode: 20 });
});

it("refuses a site that lost half of its pages, unless that is allowed", async () => {
  await expect(build(none, { livePages: Promise.resolve(2) })).rejects.toMatchObject({
    code: "build/pages-halved",
  });
  expect((await build(none, { livePages: Promise.resolve(2), allowFewerPages: true })).pages).toBe(1);
});

it("refuses a lock with another image layout version before building", async () => {
  await expect(build(command("false"), { layout: LAYOUT - 1 })).rejects.toMatchObject({
    code: "source/lock-layout",
    hint: expect.stringContaining("castle publish --lock"),
  });
  await expect(build(command("false"), { layout: LAYOUT + 1 })).rejects.toMatchObject({
    code: "source/lock-layout",
    hint: "upgrade castle",
  });
});

it("refuses a page that contains the path of its build folder", async () => {
  const script = "mkdir dist && pwd > dist/index.html";
  await expect(build(command(script))).rejects.toMatchObject({ code: "build/machine-path" });
});

it("publishes a suspected secret if the lock lists it under notSecret", async () => {
  const key = `<pre>-----BEGIN PRIVATE KEY-----\n${"A1b2".repeat(16)}\n</pre>`;
  await source.commit({ "keys.html": key });
  await expect(build(none)).rejects.toMatchObject({ code: "build/secret" });
  const release = await build(none, { notSecret: ["keys.html: private-key"] });
  expect(release.pages).toBe(2);
});

it.each([
  ["a script", "<script src=/app/v2/main.js></script>", "app/v2/"],
  ["a stylesheet", '<link rel="stylesheet" href="https://me.test/caf%C3%A9/main.css?v=1">', "café/"],
  ["a base element", '<base href="/app/"><script src="main.js"></script>', "app/"],
  ["links, with a section named like the path", "<a href=/blog/blog/first/>", "blog/"],
  ["a section at the root", "<a href=/blog/first/><a href=/blog/>", ""],
  ["links to other applications", "<a href=/grafana/><a href=/wiki/index.html>", ""],
  ["a CDN", "<script src=https://cdn.test/lib/main.js></script>", ""],
  ["a path that leaves the site", "<script src=/..%2Fup/main.js></script>", ""],
])("infers the base path from %s", async (_what, home, prefix) => {
  const others = ["main.js", "main.css", "blog/first/index.html", ".well-known/security.txt"];
  await source.commit({ "index.html": home, ...Object.fromEntries(others.map((path) => [path, "x"])) });
  for (const siteBuild of [command("mkdir dist && cp -r *.md *.html main.* blog .well-known dist"), none]) {
    const { files, warnings } = await build(siteBuild, { host: "me.test" });
    expect(files.map(({ path }) => path)).toEqual(
      ["README.md", "index.html", ...others].map((path) => `${prefix}${path}`).toSorted(),
    );
    expect(warnings).toEqual([]);
  }
});

it("distinguishes the images of two folders of one commit", async () => {
  await source.commit({ "www/index.html": "Public", "wiki/index.html": "Internal" });
  const releases = [await build(none)];
  for (const name of ["www", "wiki"]) {
    const facts = await checkSource({ ...source.access, folder: join(source.access.folder, name) });
    releases.push(await build(none, { source: facts }));
  }
  expect(new Set(releases.map(({ tag }) => tag)).size).toBe(1);
  expect(new Set(releases.map(({ annotations }) => annotations[releaseAnnotations.selection])).size).toBe(3);
});

it("warns if a custom build is for another host", async () => {
  await source.commit({ "sitemap.xml": "<loc>https://old.test/</loc>" });
  const { warnings } = await build(command("mkdir dist && cp *ml dist"), { host: "me.test" });
  expect(warnings).toEqual([expect.stringContaining("built for old.test but is served at me.test")]);
});
