import { symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type Browser, chromium, type Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { readLayoutImage } from "../../src/clients/registry/layout-image.ts";
import { buildRelease } from "../../src/features/publish/build-release.ts";
import { LAYOUT, type SiteBuild } from "../../src/formats/site-lock.ts";
import type { PackedRelease } from "../../src/features/publish/release.ts";
import { checkSource } from "../../src/features/publish/source/check-source.ts";
import { versions } from "../../src/support/versions.ts";
import { canRunLab, part } from "../fixtures/parts.ts";
import { SiteSource } from "../fixtures/site-source.ts";
import { SitePod } from "./site-pod.ts";

const HOME = "http://localhost:8080/lab/log/";
const post = (frontMatter: string) => `---\ntitle: Post\n${frontMatter}\n---\nText\n`;
const TYPES = {
  "app.webmanifest": "application/manifest+json",
  "talks.ics": "text/calendar; charset=utf-8",
  "face.OTF": "font/otf",
  "episode.opus": "audio/ogg",
};
const FILES = {
  "hugo.toml": `baseURL = "${HOME}"\n`,
  "layouts/all.html": "<!doctype html><h1>{{ .Title }}</h1>",
  "layouts/home.html": `<!doctype html><link rel="stylesheet" href="{{ relURL "look.css" }}">
<script type="module" src="{{ absURL "start.mjs" }}"></script><iframe src="{{ relURL "first/" }}"></iframe>
<video><track default src="{{ relURL "talk.vtt" }}"></video>`,
  "content/first.md": post("tags: [.env, talosconfig, node.js]"),
  "content/planned.md": post("publishDate: 2999-01-01"),
  "content/offer.md": post("expiryDate: 2020-01-01"),
  "content/unfinished.md": post("draft: true\ndate: 2999-01-01"),
  // The commit is from January 2, 2026.
  "content/due.md": post("date: 2026-01-03"),
  "content/ended.md": post("expiryDate: 2026-01-03"),
  "static/look.css": "body { color: rgb(1, 2, 3) }",
  "static/start.mjs":
    'await WebAssembly.instantiateStreaming(fetch("empty.wasm")); document.title = "started";',
  "static/empty.wasm": Uint8Array.of(0, 0x61, 0x73, 0x6d, 1, 0, 0, 0),
  "static/talk.vtt": "WEBVTT\n\n00:00.000 --> 00:01.000\nHello\n",
  "static/feed.xml": '<?xml version="1.0"?><?xml-stylesheet type="text/xsl" href="feed.xsl"?><feed/>',
  "static/feed.xsl": `<xsl:stylesheet version="1.0" xmlns:xsl="http://www.w3.org/1999/XSL/Transform">
<xsl:template match="/"><html><body><h1>Styled</h1></body></html></xsl:template></xsl:stylesheet>`,
  "static/notes.md": "Grüße",
  "static/LICENSE": "Free",
  "static/imprint": "<!doctype html><h1>Imprint</h1>",
  ...Object.fromEntries(Object.keys(TYPES).map((name) => [`static/${name}`, "x"])),
};
const hugo = await part("hugo");

describe
  .runIf(canRunLab)
  .each<SiteBuild>([
    { kind: "hugo" },
    { kind: "command", command: ["sh", "-c", "hugo --destination www"], output: "www/" },
  ])("a site built by $kind, in Chromium", (build) => {
  let source: SiteSource;
  let release: PackedRelease;
  let pod: SitePod;
  let browser: Browser;
  let page: Page;

  beforeAll(async () => {
    source = await SiteSource.create(FILES);
    const base = await part("nginx-base");
    const { digest } = (await readLayoutImage(base)).manifest.descriptor;
    await symlink(hugo, join(source.home, "hugo"));
    release = await buildRelease({
      site: "log",
      host: "localhost",
      source: await checkSource(source.access),
      lock: {
        layout: LAYOUT,
        base: `castle.local/nginx-base@${digest}`,
        build,
        hugo: versions.hugo.slice(1),
      },
      base,
      work: join(source.home, "work"),
      cache: join(source.home, "cache"),
      environment: { PATH: `${source.home}:/usr/bin:/bin` },
      hugo: async () => hugo,
    });
    pod = await SitePod.start(release.layout);
    // The browser runs in the pod's network, which has only a loopback interface.
    const executablePath = join(source.home, "chromium");
    const script = `#!/bin/sh\nexec nsenter --net=/proc/${pod.pid}/ns/net /usr/bin/chromium "$@"\n`;
    await writeFile(executablePath, script, { mode: 0o755 });
    browser = await chromium.launch({ executablePath, args: ["--no-sandbox", "--enable-features=XSLT"] });
    page = await browser.newPage();
  });
  afterAll(async () => {
    await browser?.close();
    await pod?.stop();
    await source?.remove();
  });

  it("loads its stylesheet, module, WebAssembly, subtitles and frame below the base URL", async () => {
    await page.goto(HOME);
    await expect.poll(() => page.title()).toBe("started");
    expect(await page.evaluate("getComputedStyle(document.body).color")).toBe("rgb(1, 2, 3)");
    await expect.poll(() => page.evaluate("document.querySelector('track').track.cues?.length")).toBe(1);
    expect(await page.frameLocator("iframe").locator("h1").textContent()).toBe("Post");
  });

  it.each([
    ["feed.xml", /Styled/],
    ["notes.md", /^Grüße$/],
    ["LICENSE", /^Free$/],
    ["imprint", /^Imprint$/],
    ["tags/.env/", /^\.env$/i],
    ["tags/talosconfig/", /^talosconfig$/i],
    ["tags/node.js", /^node\.js$/i],
  ])("displays %s", async (path, text) => {
    await page.goto(`${HOME}${path}`);
    expect(await page.locator("body").textContent()).toMatch(text);
  });

  it("sends other media types, and forbids frames on other sites", async () => {
    for (const [name, type] of Object.entries(TYPES)) {
      const { headers } = await pod.get(`/lab/log/${name}`);
      expect(headers).toMatchObject({ "content-type": type, "x-frame-options": "SAMEORIGIN" });
    }
    expect(pod.output).not.toContain("[warn]");
  });

  it("reports the pages that were left out because of their dates", () => {
    const pages = release.warnings.map((warning) => warning.match(/\w+(?=\.md)/g)?.toSorted());
    // Future, expired, expired but published. A custom command uses the current time instead of the commit's.
    expect(pages).toEqual(
      build.kind === "hugo" ? [["due", "planned"], ["offer"], ["ended"]] : [["planned"], ["ended", "offer"]],
    );
  });
});
