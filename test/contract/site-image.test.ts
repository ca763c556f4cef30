import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { writeSiteImage } from "../../src/clients/registry/site-image.ts";
import { writeNginxBase } from "../../src/parts/nginx-base.ts";
import { canRunLab } from "../fixtures/parts.ts";
import { SitePod } from "./site-pod.ts";

const FINGERPRINTED = "app.0123456789abcdef0123.css";

describe.runIf(canRunLab)("a site's image", () => {
  let home: string;
  let pod: SitePod | undefined;
  const output = () => pod?.output ?? "";
  const get = async (path: string, header?: string) => {
    if (pod === undefined) throw new Error("the pod did not start");
    return pod.get(path, ...(header === undefined ? [] : ["-H", header]));
  };

  beforeAll(async () => {
    home = await mkdtemp(join(tmpdir(), "castle-site-image-"));
    const pages = join(home, "pages");
    await mkdir(join(pages, "posts"), { recursive: true });
    await writeFile(join(pages, "index.html"), "<h1>Placeholder</h1>\n");
    await writeFile(join(pages, "404.html"), "<h1>Not here</h1>\n");
    await writeFile(join(pages, "posts/index.html"), "<h1>Posts</h1>\n");
    await writeFile(join(pages, ".secret"), "hidden\n");
    await writeFile(join(pages, FINGERPRINTED), "body{}\n");
    const base = join(home, "base");
    await writeNginxBase({
      folder: base,
      configuration: new URL("../../parts/nginx", import.meta.url).pathname,
      downloads: join(home, "downloads"),
      env: process.env,
      architecture: "amd64",
    });
    const layout = join(home, "site");
    await writeSiteImage({ base, pages, release: "blog-0123abcd", folder: layout });
    pod = await SitePod.start(layout);
  });

  afterAll(async () => {
    await pod?.stop();
    await rm(home, { recursive: true, force: true });
  });

  it("serves pages with no-cache, and returns 304 while they are unchanged", async () => {
    const page = await get("/");
    expect(page).toMatchObject({ status: 200, body: "<h1>Placeholder</h1>" });
    expect(page.headers).toMatchObject({
      "content-type": "text/html; charset=utf-8",
      "cache-control": "no-cache",
      "x-content-type-options": "nosniff",
      server: "nginx",
    });
    expect(page.headers).not.toHaveProperty("last-modified");
    expect((await get("/", `If-None-Match: ${page.headers["etag"]}`)).status).toBe(304);
    expect(output()).toContain('"GET / HTTP/1.1" 200');
  });

  it("reports its release at /healthz", async () => {
    expect(await get("/healthz")).toMatchObject({ status: 200, body: "blog-0123abcd" });
    expect(output()).not.toContain("/healthz");
  });

  it("serves the site's 404 page, and hides dotfiles", async () => {
    for (const path of ["/nothing", "/.secret"]) {
      const page = await get(path);
      expect([path, page.status, page.body]).toEqual([path, 404, "<h1>Not here</h1>"]);
      expect(page.headers["server"]).toBe("nginx");
    }
    expect((await get("/../../etc/nginx/nginx.conf")).status).toBe(400);
    expect((await get("/nothing")).headers["x-content-type-options"]).toBe("nosniff");
  });

  it("redirects without naming a host or port", async () => {
    const { status, headers } = await get("/posts");
    expect([status, headers["location"]]).toEqual([301, "/posts/"]);
    expect((await get("/posts/")).body).toBe("<h1>Posts</h1>");
  });

  it("lets browsers cache files with a hash in their name", async () => {
    const { status, headers } = await get(`/${FINGERPRINTED}`);
    expect([status, headers["cache-control"]]).toEqual([200, "public, max-age=31536000, immutable"]);
    expect(headers["x-content-type-options"]).toBe("nosniff");
  });
});
