import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { serveOnLoopback } from "../../test/fixtures/loopback-server.ts";
import { sha256 } from "../support/sha256.ts";
import * as bases from "./debian-base.ts";
import { downloadDebianPackages } from "./debian-download.ts";
import pinned from "./debian-pins.json" with { type: "json" };

const [UPDATE, RELEASED] = ["pool/updates/main/a_2.deb", "pool/main/a_1.deb"];
const pins = { a: { [UPDATE]: sha256("update"), [RELEASED]: sha256("released") } };
let downloads: string;

beforeEach(async () => {
  downloads = await mkdtemp(join(tmpdir(), "castle-debian-"));
  return () => rm(downloads, { recursive: true });
});

async function downloadFrom(files: Record<string, string>, debianMirror?: string) {
  const { url } = await serveOnLoopback(({ url: path = "" }, response) =>
    response.writeHead(path in files ? 200 : 404).end(files[path]),
  );
  const env = { CASTLE_MIRROR: url, CASTLE_DEBIAN_MIRROR: debianMirror && `${url}${debianMirror}` };
  const warnings: string[] = [];
  const [file = ""] = await downloadDebianPackages(
    ["a"],
    { downloads, env, onWarning: (text) => warnings.push(text) },
    pins,
  );
  return { content: await readFile(file, "utf8"), warnings };
}

it.each(["amd64", "arm64"] as const)("pins exactly the packages in use for %s", (architecture) => {
  // Packages of another release are for virtual machines.
  const used = Object.values(bases)
    .flatMap(({ packages }) => packages)
    .filter((name) => architecture === "amd64" || !name.includes("/"));
  expect(new Set(Object.keys(pinned[architecture]))).toEqual(new Set(used));
});

it.each([
  "deb.debian.org/debian-security",
  "archive.debian.org/debian-security",
  `snapshot.debian.org/archive/debian-security/${pinned.snapshot}`,
])("prefers the security update at %s", async (place) => {
  const files = { [`/${place}/${UPDATE}`]: "update", [`/deb.debian.org/debian/${RELEASED}`]: "released" };
  expect(await downloadFrom(files)).toEqual({ content: "update", warnings: [] });
});

it("asks only CASTLE_DEBIAN_MIRROR, and warns if that lacks the security update", async () => {
  const files = { [`/deb.debian.org/debian-security/${UPDATE}`]: "update", [`/own/${RELEASED}`]: "released" };
  expect(await downloadFrom(files, "/own/")).toEqual({
    content: "released",
    warnings: [expect.stringContaining("using a_1.deb")],
  });
});

it("refuses a changed package, from a mirror or on disk", async () => {
  await writeFile(join(downloads, "a_2.deb"), "changed");
  const files = { [`/own-security/${UPDATE}`]: "changed", [`/own/${RELEASED}`]: "released" };
  await expect(downloadFrom(files, "/own")).rejects.toMatchObject({ code: "download/checksum-mismatch" });
});

it("names a package that no mirror has", async () => {
  await expect(downloadFrom({})).rejects.toThrow("no mirror provides the Debian package a");
});
