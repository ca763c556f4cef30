import { env, umask } from "node:process";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { checkSource } from "../../src/features/publish/source/check-source.ts";
import { run } from "../../src/support/run.ts";
import { partOrSkip } from "../fixtures/parts.ts";
import { BlogReleases } from "./blog-releases.ts";

const hugo = await partOrSkip("hugo");
const base = await partOrSkip("nginx-base");

const front = (more: string) => `---\ntitle: x\ndate: 2024-01-01\n${more}\n---\n\nText.\n`;

describe.runIf(hugo !== undefined && base !== undefined)("the example blog", () => {
  let blog: BlogReleases;

  beforeAll(async () => {
    blog = await BlogReleases.create(hugo ?? "", base ?? "");
  });
  afterAll(() => blog.source.remove());

  it("has at least thirty posts, taxonomies, a feed, pictures and a 404 page", async () => {
    const { files, pages } = await blog.release();
    const paths = files.map(({ path }) => path);
    expect(paths.filter((path) => /^posts\/[^/]+\/index\.html$/.test(path)).length).toBeGreaterThanOrEqual(
      30,
    );
    expect(paths).toEqual(
      expect.arrayContaining([
        "404.html",
        "index.xml",
        "tags/etcd/index.html",
        "categories/ideas/index.html",
      ]),
    );
    expect(paths.filter((path) => path.endsWith(".webp")).length).toBeGreaterThanOrEqual(3);
    expect(pages).toBeGreaterThan(60);
    // The one draft.
    expect(paths.join("\n")).not.toContain("moat");
  });

  it("is the same image in another time zone, umask and folder, with another locale and an empty cache", async () => {
    const first = await blog.release();
    const [zone, mask] = [env["TZ"], umask(0o077)];
    env["TZ"] = "Pacific/Chatham";
    try {
      const environment = { PATH: "/usr/local/bin:/usr/bin:/bin", TZ: "Asia/Tokyo", LC_ALL: "tr_TR.UTF-8" };
      const cache = join(blog.source.home, "another cache");
      const second = await blog.release({ environment, cache, work: join(blog.source.home, "a/b c/d") });
      expect(second.digest).toBe(first.digest);
      expect(second.layers.filter(({ kind }) => kind !== "base").some(({ reused }) => reused)).toBe(false);
    } finally {
      umask(mask);
      if (zone === undefined) delete env["TZ"];
      else env["TZ"] = zone;
    }
  });

  it("takes unchanged layers from the release before", async () => {
    const first = await blog.release();
    await blog.commit({ "content/about/index.md": "---\ntitle: About\n---\n\nOther words.\n" });
    const second = await blog.release();
    const reused = (kind: string) => second.layers.find((layer) => layer.kind === kind)?.reused;
    expect([reused("assets"), reused("html")]).toEqual([true, false]);
    expect(second.digest).not.toBe(first.digest);
  });

  it("is published with Hugo's warnings, old names of settings and a folder in its address", async () => {
    const settings = await blog.source.git("show", "HEAD:hugo.toml");
    await blog.commit({
      "hugo.toml": `languageCode = "en-us"\n${settings.replace(/^baseURL = .*/m, 'baseURL = "https://me.github.io/notes/"')}\n`,
      "themes/keep/layouts/_partials/footer.html": '{{ warnf "too old" }}',
      "static/.nojekyll": "",
    });
    const { warnings, files } = await blog.release({ host: "me.github.io" });
    expect(warnings.join("\n")).toMatch(/languageCode[\s\S]*too old/);
    expect(files.map(({ path }) => path)).toContain("notes/index.html");
    await blog.source.git("revert", "--no-edit", "HEAD");
    await blog.source.git("push", "-q");
  });

  describe("fails to build", () => {
    it("with the file and line of a Hugo error", async () => {
      const error = await blog.refusal({
        "content/posts/broken.md": "---\ntitle: x\n---\n\n{{< nowhere >}}\n",
      });
      expect(error).toMatchObject({ code: "build/failed", exitCode: 20 });
      expect(error.message).toMatch(/content\/posts\/broken\.md:5:1.*"nowhere"/s);
      expect(error.message).not.toContain(blog.source.home);
    });

    it.each([
      ["draft", "buildDrafts = false", "buildDrafts = true", front("draft: true")],
      ["future", "buildFuture = false", "buildFuture = true", front("publishDate: 2999-01-01")],
      ["expired", "buildExpired = false", "buildExpired = true", front("expiryDate: 2024-02-01")],
    ])("with a page in the output that is marked as %s", async (_kind, off, on, text) => {
      const settings = await blog.source.git("show", "HEAD:hugo.toml");
      const error = await blog.refusal({
        // A site below a folder of its address: the folder is in every link and not in the output.
        "hugo.toml": `${settings.replace(off, on).replace(/^baseURL = .*/m, 'baseURL = "https://tazlab.net/blog/"')}\n`,
        "content/posts/hidden.md": text,
      });
      expect(error).toMatchObject({ code: "build/unpublished-page", exitCode: 20 });
      expect(error.message).toContain("content/posts/hidden.md");
    });

    it.each([
      ["", {}],
      [
        ", also behind many others and beside a page that needs no theme",
        {
          "content/_content.gotmpl": '{{ range seq 25 }}{{ warnf "too old: %d" . }}{{ end }}',
          "static/imprint.html": "<p>Imprint</p>",
        },
      ],
    ])("without a theme, and reports the warning that explains the missing pages%s", async (_case, more) => {
      const settings = await blog.source.git("show", "HEAD:hugo.toml");
      const plain = "---\ntitle: Plain\n---\nNo shortcode of the theme's.\n";
      const error = await blog.refusal({
        "hugo.toml": `${settings.replace('theme = "keep"', "")}\n`,
        "content/posts/one-address-for-three-brains/index.md": plain,
        "content/posts/throw-it-away/index.md": plain,
        ...more,
      });
      expect(error).toMatchObject({ code: "build/no-pages", exitCode: 20 });
      expect(error.message).toContain('for kind "home"');
    });

    it("if a template fetches from a host that is not allowed", async () => {
      const error = await blog.refusal({
        "themes/keep/layouts/_partials/footer.html":
          '{{ with try (resources.GetRemote "https://example.org/x") }}{{ with .Err }}{{ errorf "%s" . }}{{ end }}{{ end }}',
      });
      expect(error.message).toContain("security.http.urls");
    });

    it("if the pinned Hugo version is missing", async () => {
      await expect(blog.release({ hugo: () => Promise.resolve(undefined) })).rejects.toMatchObject({
        code: "build/hugo-missing",
        exitCode: 20,
      });
    });
  });

  it("can share its repository with a site in a subfolder, whose pages get their Git info", async () => {
    await blog.commit({
      "small/hugo.toml":
        'enableGitInfo = true\ndisableKinds = ["404", "page", "rss", "section", "sitemap", "taxonomy", "term"]\n',
      "small/content/_index.md": "---\ntitle: Small\n---\n",
      "small/layouts/index.html": "<h1>{{ .GitInfo.Subject }}</h1>\n",
    });
    const environment = { PATH: "/usr/local/bin:/usr/bin:/bin", HOME: "/nonexistent" };
    const source = await checkSource({ environment, folder: join(blog.source.folder, "small") });
    const work = join(blog.source.home, "small-work");
    const { files } = await blog.release({ source, work });
    expect(files.map(({ path }) => path)).toEqual(["index.html"]);
    expect(await readFile(join(work, "output/index.html"), "utf8")).toContain("<h1>By hand</h1>");
  });

  it("is built by this Hugo without a warning", async () => {
    const target = join(blog.source.home, "by-hand");
    const { stdout, stderr } = await run(hugo ?? "", [
      "--source",
      blog.source.folder,
      "--destination",
      target,
      "--minify",
      "--panicOnWarning",
    ]);
    expect(`${stdout}${stderr}`).not.toMatch(/WARN|ERROR/);
    await rm(join(blog.source.folder, "resources"), { recursive: true, force: true });
  });
});
