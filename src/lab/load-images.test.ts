import { createReadStream } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rename, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { afterEach, beforeEach, expect, it } from "vitest";
import { writeImageArchive } from "../../test/fixtures/image-archive.ts";
import { writeLayout } from "../../test/fixtures/oci-layout.ts";
import { writeFakeBase } from "../../test/fixtures/site-base.ts";
import { ImageStore } from "../clients/registry/image-store.ts";
import { blobFile } from "../clients/registry/layout-image.ts";
import { unpackArchive } from "../clients/registry/unpack-archive.ts";
import { run } from "../support/run.ts";
import { type LabFolders, labFolders } from "./folders.ts";
import { registryStorage, seedRegistry } from "./lan/registry-seed.ts";
import { loadImages } from "./load-images.ts";

const { signal } = new AbortController();
let folders: LabFolders;
let layout: string;
let layer: string;

const load = (file: string, options = {}) =>
  loadImages(folders, () => createReadStream(file), { dryRun: false, signal, ...options });

beforeEach(async () => {
  folders = labFolders(await mkdtemp(join(tmpdir(), "castle-archive-")), "a");
  await mkdir(folders.state);
  layout = join(folders.states, "layout");
  layer = (await writeLayout(layout, { layers: ["one"] })).blobs[1] ?? "";
});
afterEach(() => rm(folders.states, { recursive: true }));

it.each(["oci", "docker"] as const)("loads the %s format, and reports what changes", async (format) => {
  const file = await writeImageArchive(layout, format, "web:1");
  expect(await load(file, { dryRun: true })).toMatchObject([{ change: "added" }]);
  expect(await readdir(folders.state)).toEqual([]);
  expect(await load(file)).toMatchObject([{ name: "docker.io/library/web:1", change: "added" }]);
  const content = await new ImageStore(folders.loadedImages).readBlob(layer);
  expect(content && (await text(content))).toBe("one");
  await writeFile(file, gzipSync(await readFile(file)));
  expect(await load(file)).toMatchObject([{ change: "unchanged" }]);
  await writeLayout(`${layout}2`, { layers: ["two"] });
  expect(await load(await writeImageArchive(`${layout}2`, format, "web:1"))).toMatchObject([
    { change: "replaced" },
  ]);
});

it("loads several images, one of them an index that lacks a platform", async () => {
  const { index, manifest } = await writeLayout(layout, { layers: ["two"], index: true });
  const file = await writeImageArchive(layout, "oci", "team/web", "localhost:5000/api:2");
  expect(await load(file)).toMatchObject([{ name: "docker.io/team/web:latest" }, { digest: index }]);
  const child = { registry: "localhost:5000", repository: "api", reference: manifest };
  expect(await new ImageStore(folders.loadedImages).readManifest(child)).toBeDefined();
  await expect(load(file, { as: "web" })).rejects.toThrow("has several");
});

it("needs a valid name that the lab does not use itself", async () => {
  const file = await writeImageArchive(layout, "oci", "latest");
  await expect(load(file)).rejects.toThrow("has no name");
  await expect(load(file, { as: "../web:1" })).rejects.toThrow("not a valid image name");
  expect(await load(file, { as: "web" })).toMatchObject([{ name: "docker.io/library/web:latest" }]);
  await writeFakeBase(`${layout}2`);
  await seedRegistry(registryStorage(folders), [{ repository: "pause", tag: "1", layout: `${layout}2` }]);
  await expect(load(file, { as: "registry.k8s.io/pause:1" })).rejects.toThrow("has its own pause:1");
});

it("refuses another architecture", async () => {
  await writeFakeBase(layout, { architecture: "arm64" });
  await expect(load(await writeImageArchive(layout, "docker", "web:1"))).rejects.toThrow(
    "is for linux/arm64",
  );
});

it("refuses a damaged layer, and follows links only within the archive", async () => {
  const blob = blobFile(layout, layer);
  await rename(blob, join(layout, "blobs/shared"));
  await writeFile(blob, "two");
  await expect(load(await writeImageArchive(layout, "oci", "web:1"))).rejects.toThrow("is damaged");
  const loadLink = async (target: string) => {
    await rm(blob);
    await symlink(target, blob);
    return load(await writeImageArchive(layout, "docker", "web:1"));
  };
  await expect(loadLink(join(layout, "blobs/shared"))).rejects.toThrow("is missing");
  expect(await readdir(folders.state)).toEqual([]);
  expect(await loadLink("../shared")).toHaveLength(1);
});

it("says why a file is not an image archive", async () => {
  const file = join(folders.states, "file");
  await expect(load(file)).rejects.toThrow("no such file");
  await writeFile(file, "");
  await expect(load(file)).rejects.toThrow("is empty");
  await writeFile(file, "text".repeat(100_000));
  await expect(load(file)).rejects.toThrow(/tar/);
  await run("tar", ["-czf", file, "-C", layout, "blobs"]);
  await expect(load(file)).rejects.toThrow("docker export");
  await expect(
    unpackArchive(createReadStream(file), { folder: folders.state, limit: 2048, signal }),
  ).rejects.toThrow("is larger than");
});
