import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { readBaseImage } from "../../../src/clients/registry/base-image.ts";
import { buildRelease } from "../../../src/features/publish/build-release.ts";
import { LAYOUT } from "../../../src/formats/site-lock.ts";
import { checkSource } from "../../../src/features/publish/source/check-source.ts";
import { canRunLab, part } from "../../fixtures/parts.ts";
import { SiteSource } from "../../fixtures/site-source.ts";
import { SitePod } from "../site-pod.ts";

const HASH = "0123456789abcdef0123456789abcdef";
/** Each contains its own path. */
const FILES = [
  ...[
    "404",
    "fr/404",
    "about",
    "notes",
    "notes/2026/first",
    "both",
    "both/index",
    "tags/node.js",
    "tags/vue.js/one",
  ].map((name) => `${name}.html`),
  ...["html", "txt", "asc", "css"].map((ending) => `name-${HASH}.${ending}`),
  "image-20260102030405678.png",
];

describe.skipIf(!canRunLab).each([
  ["at the root", ""],
  ["below a base path", "/docs"],
])("a site %s, on a port from its lock", (_where, prefix) => {
  let site: SiteSource;
  let pod: SitePod;

  beforeAll(async () => {
    site = await SiteSource.create({
      ...Object.fromEntries(FILES.map((path) => [path, path])),
      "index.html": `<base href="${prefix}/">`,
      ".well-known/matrix/server": '{ "m.server": "matrix.test:443" }',
    });
    const base = await part("nginx-base");
    const { layout } = await buildRelease({
      site: "blog",
      source: await checkSource(site.access),
      lock: {
        layout: LAYOUT,
        base: `castle.local/nginx-base@${(await readBaseImage(base)).digest}`,
        build: { kind: "none", output: "." },
        ports: [80],
      },
      base,
      work: join(site.home, "work"),
      cache: join(site.home, "cache"),
      environment: site.access.environment,
      hugo: async () => undefined,
    });
    pod = await SitePod.start(layout, {}, 80);
  });
  afterAll(async () => {
    await pod?.stop();
    await site?.remove();
  });

  it.each([
    ["/about", 200, "about.html"],
    ["/about?from=feed", 200, "about.html"],
    ["/notes", 200, "notes.html"],
    ["/notes/2026/first", 200, "notes/2026/first.html"],
    ["/tags/node.js", 200, "tags/node.js.html"],
    ["/both/", 200, "both/index.html"],
    ["/notes/2026", 404, "404.html"],
    ["/notes/2026/", 404, "404.html"],
    ["/tags/vue.js?again=12", 404, "404.html"],
    ["/fr/", 404, "fr/404.html"],
    ["/fr/notes/2026/absent/", 404, "fr/404.html"],
    ["/french", 404, "404.html"],
  ])("answers %s with %i and %s", async (path, status, body) => {
    const headers = { "content-type": "text/html; charset=utf-8", "cache-control": "no-cache" };
    expect(await pod.get(`${prefix}${path}`)).toMatchObject({ status, body, headers });
  });

  it("adds the slash to a folder with an index", async () => {
    expect(await pod.get(`${prefix}/both`)).toMatchObject({
      status: 301,
      headers: { location: `${prefix}/both/` },
    });
  });

  it("lets browsers keep only assets with a hash", async () => {
    const kept: string[] = [];
    for (const path of FILES.filter((name) => name.includes("-"))) {
      if ((await pod.get(`${prefix}/${path}`)).headers["cache-control"] !== "no-cache") kept.push(path);
    }
    expect(kept).toEqual([`name-${HASH}.css`]);
  });

  it("lets other sites read the JSON in .well-known, and no page", async () => {
    expect((await pod.get("/.well-known/matrix/server")).headers).toMatchObject({
      "content-type": "application/json",
      "access-control-allow-origin": "*",
    });
    expect((await pod.get("/about")).headers).not.toHaveProperty("access-control-allow-origin");
  });
});
