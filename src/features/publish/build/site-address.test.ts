import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { readOutput } from "./output-tree.ts";
import {
  assertOneHost,
  assertSiteHost,
  findPlainBaseURL,
  moveIntoFolder,
  parseBaseURL,
} from "./site-address.ts";

let output: string;

beforeEach(async () => {
  output = join(await mkdtemp(join(tmpdir(), "castle-address-")), "output");
});
afterEach(() => rm(dirname(output), { recursive: true, force: true }));

async function put(path: string, content: string): Promise<void> {
  await mkdir(dirname(join(output, path)), { recursive: true });
  await writeFile(join(output, path), content);
}

describe("a site's base URL is parsed", () => {
  it.each([
    ["https://blog.example.org/", "blog.example.org", ""],
    ["https://me.github.io/notes", "me.github.io", "notes"],
    ["http://localhost:1313/a%20b/c/", "localhost", "a b/c"],
    ["//blog.example.org/", "blog.example.org", ""],
    ["/notes/", undefined, "notes"],
    ["/", undefined, ""],
    ["", undefined, ""],
  ])("%s", (baseURL, host, folder) => {
    expect(parseBaseURL(baseURL)).toEqual({ baseURL, host, folder });
  });

  it("and refused without a scheme", () => {
    expect(() => parseBaseURL("blog.example.org")).toThrow(/lacks https:\/\//);
  });

  it("from the site's files if they are unambiguous", () => {
    expect(
      findPlainBaseURL(['baseURL = "https://blog.example.org/"', "baseurl: https://blog.example.org/"]),
    ).toBe("https://blog.example.org/");
    expect(findPlainBaseURL(["title = 'x'"])).toBe("");
    expect(findPlainBaseURL(["baseURL = 'https://me.github.io/notes/'"])).toBeUndefined();
    expect(findPlainBaseURL(["baseURL = 'https://a.org/'", '{"baseURL": "https://b.org/"}'])).toBeUndefined();
  });
});

describe("a site below a folder of its host", () => {
  it("is served both under that folder and at the root, for an ingress that strips the prefix", async () => {
    await put("index.html", "home");
    await put("posts/one/index.html", "one");
    // A section of the folder's own name.
    await put("notes/index.html", "section");
    await moveIntoFolder(output, "notes");
    const read = (path: string) => readFile(join(output, path), "utf8");
    expect(
      await Promise.all(
        ["notes/index.html", "notes/posts/one/index.html", "notes/notes/index.html"].map(read),
      ),
    ).toEqual(["home", "one", "section"]);
    expect(await Promise.all(["index.html", "posts/one/index.html"].map(read))).toEqual(["home", "one"]);
    // Nothing of it counts twice, and no link leaves the site.
    expect(readOutput({ folder: output, machinePaths: [] }).files).toHaveLength(3);
  });
});

describe("a site whose pages name another host", () => {
  const address = parseBaseURL("https://www.example.org/notes/");

  it.each([
    ["a stylesheet", "<link rel=stylesheet href=https://www.example.org/notes/s.css>"],
    ["a link", '<p><a class="x" href="https://www.example.org/notes/one/">One</a>'],
    ["a picture without a scheme", "<img alt='' src='//www.example.org/notes/a.png'>"],
  ])("is refused for %s", async (_what, text) => {
    await put("posts/index.html", text);
    await expect(assertSiteHost(output, address, "blog.example.org")).rejects.toMatchObject({
      code: "build/base-url",
      exitCode: 20,
      message: expect.stringMatching(/posts\/index\.html links to .*www\.example\.org\/notes\//),
    });
  });

  it("is served with a warning if only feeds, sitemaps and canonical URLs name that host", async () => {
    await put(
      "index.html",
      '<link rel=canonical href=https://www.example.org/notes/><link href="https://www.example.org/notes/index.xml" rel="alternate"><a href=/notes/one/>One</a> https://www.example.org/notes/ <a href=https://www.example.org.evil.test/>x</a>',
    );
    expect(await assertSiteHost(output, address, "blog.example.org")).toEqual([
      expect.stringContaining("the feed, sitemap and canonical URLs point to www.example.org"),
    ]);
    expect(await assertSiteHost(output, address, "WWW.example.org")).toEqual([]);
  });

  it("is refused if each language has its own host", () => {
    const hosts = new Map([
      ["en", "https://en.example.org/"],
      ["it", "https://it.example.org/"],
    ]);
    expect(() => assertOneHost(hosts)).toThrow(/it at https:\/\/it\.example\.org/);
  });
});
