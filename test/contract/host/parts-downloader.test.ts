import { randomBytes } from "node:crypto";
import { mkdtemp, readdir, readFile, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { zipSync } from "fflate";
import { afterEach, beforeEach, expect, test } from "vitest";
import { partsStore } from "../../fixtures/parts.ts";
import { packProgram, UpstreamMirror } from "../../fixtures/upstream-mirror.ts";
import type { HostPlatform } from "../../../src/support/architecture.ts";
import { metallb } from "../../../src/manifests/platform/metallb.ts";
import { versions } from "../../../src/support/versions.ts";
import { sha256 } from "../../../src/support/sha256.ts";
import { writeFileAtomic } from "../../../src/support/write-file.ts";
import { applyPlan } from "../../../src/parts/builder.ts";
import { partsCatalogue } from "../../../src/parts/catalogue.ts";
import { Downloader } from "../../../src/parts/downloader.ts";
import { planParts } from "../../../src/parts/plan.ts";
import { PartsStore } from "../../../src/parts/store.ts";

const LINUX = { os: "linux", architecture: "amd64" } as const;
const MAC = { os: "darwin", architecture: "arm64" } as const;

let root: string;
let mirror: UpstreamMirror;
beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), "castle-download-"));
  mirror = await UpstreamMirror.start();
});
afterEach(async () => {
  mirror.close();
  await rm(root, { recursive: true });
});

function open(host: HostPlatform = LINUX, signal = new AbortController().signal, hashes = {}) {
  const { modules } = partsStore;
  const store = new PartsStore({ root, catalogue: partsCatalogue, modules, architecture: "amd64", host });
  const options = {
    env: {
      CASTLE_MIRROR: mirror.url,
      ...(Object.keys(hashes).length === 0 && { CASTLE_PART_HASHES: "off" }),
    },
    signal,
    hashes,
    report: () => undefined,
  };
  const downloader = new Downloader(store, options);
  const plan = async (names: readonly string[], forceBuild = false) => {
    const { downloads, builds } = await planParts(store, names, { downloader, forceBuild });
    return { downloads: downloads.map(({ name }) => name), builds: builds.map(({ name }) => name) };
  };
  const download = async (...names: string[]) =>
    applyPlan(store, { ...(await planParts(store, names, { downloader })), builds: [] }, options);
  const publish = (name: string, content: Uint8Array = Buffer.from(name)) =>
    mirror.addProgram(name, store.part(name).version, content, host);
  return { store, plan, download, publish, downloader };
}

test.each([
  "talosctl",
  "kubectl",
  "helm",
  "hugo",
  "tofu",
  "terraform-provider-proxmox",
  "runc",
  "registry",
  "pebble",
  "coredns",
  "restic",
  "kube-apiserver",
  "etcd",
  "etcdctl",
])("%s is downloaded once, as an executable file", async (name) => {
  const { store, download, publish } = open();
  await publish(name);
  await download(name);
  const file = await store.resolve(name);
  expect([await readFile(file, "utf8"), (await stat(file)).mode & 0o777]).toEqual([name, 0o755]);
  mirror.requests.length = 0;
  await download(name);
  expect(mirror.requests).toEqual([]);
  expect((await readdir(root)).sort()).toEqual(["objects", "recipes"]);
});

test("Flux' release manifests are downloaded even in a forced build, and verified by checksum", async () => {
  const { store, plan, download } = open();
  const { name, version } = store.part("flux-install");
  const release = `/github.com/fluxcd/flux2/releases/download/${version}`;
  const list = Buffer.from(`${sha256("kind: List")}  install.yaml\n`);
  mirror.files.set(`${release}/flux_${version.slice(1)}_checksums.txt`, list);
  expect(await plan([name], true)).toEqual({ downloads: [name], builds: [] });
  mirror.files.set(`${release}/install.yaml`, Buffer.from("kind: Other"));
  await expect(download(name)).rejects.toThrow("could not be downloaded");
  mirror.files.set(`${release}/install.yaml`, Buffer.from("kind: List"));
  await download(name);
  expect(await readFile(await store.resolve(name), "utf8")).toBe("kind: List");
});

test("a Mac gets restic from its compressed release", async () => {
  const { store, download, publish } = open(MAC);
  await publish("restic");
  await download("restic");
  expect(await readFile(await store.resolve("restic"), "utf8")).toBe("restic");
});

test("a Mac gets its own programs, and shares images and manifests with Linux", async () => {
  const [mac, linux] = [open(MAC), open()];
  await mac.publish("talosctl");
  await mac.download("talosctl");
  expect([await mac.store.origin("talosctl"), await linux.store.origin("talosctl")]).toEqual([
    "pulled",
    undefined,
  ]);
  for (const name of ["image-vip-warden", "image-exporter", "flux-manifests"]) {
    expect(await mac.store.key(name)).toBe(await linux.store.key(name));
  }
});

test("only what upstream lacks is built, and official images are not unpacked in advance", async () => {
  const { store, plan, download } = open();
  expect((await plan(["node-images"])).builds).toContain("image-unpacker");
  mirror.addImage("registry.k8s.io/pause:3.10", [await packProgram("pause", Buffer.from("pause"))]);
  const names = ["image-pause", "image-kube-scheduler", "node-images"];
  const builds = ["kube-scheduler", "image-kube-scheduler"];
  expect(await plan(names)).toEqual({ downloads: ["image-pause"], builds });
  await download(...names);
  expect(await readdir(await store.resolve("image-pause"))).toContain("index.json");
  expect(await plan(names)).toEqual({ downloads: [], builds });
});

test("everything is built if no server answers", async () => {
  mirror.close();
  expect(await open().plan(["talosctl", "image-pause", "flux-manifests"])).toEqual({
    downloads: [],
    builds: ["talosctl", "pause", "image-pause", "flux-manifests"],
  });
});

test("a forced build contacts no server, and replaces downloaded parts", async () => {
  const { plan, download, publish } = open();
  await publish("talosctl");
  await download("talosctl");
  mirror.requests.length = 0;
  expect(await plan(["talosctl", "kubectl"], true)).toEqual({
    downloads: [],
    builds: ["talosctl", "kubectl"],
  });
  expect(mirror.requests).toEqual([]);
});

test.each([
  ["talosctl", /talosctl-linux-amd64$/, "download/checksum-mismatch"],
  ["pebble", /\/blobs\//, "image/digest-mismatch"],
])("%s is rejected if it does not match the upstream checksum", async (name, pattern, code) => {
  const { store, download, publish } = open();
  await publish(name);
  for (const [path, { length }] of mirror.files)
    if (pattern.test(path)) mirror.files.set(path, Buffer.alloc(length));
  await expect(download(name)).rejects.toMatchObject({ code, message: expect.stringContaining(name) });
  expect(await store.origin(name)).toBeUndefined();
});

test("manifests that differ from the pinned module are refused", async () => {
  const path = `/proxy.golang.org/go.universe.tf/metallb/@v/${metallb.manifests?.version}`;
  const file = `go.universe.tf/metallb@${metallb.manifests?.version}/config/manifests/metallb-native.yaml`;
  mirror.files.set(`${path}.mod`, Buffer.from("module"));
  mirror.files.set(`${path}.zip`, zipSync({ [file]: Buffer.from("kind: Pod") }));
  await expect(open().download("metallb-manifests")).rejects.toMatchObject({
    code: "download/checksum-mismatch",
  });
});

test("a folder of a module is downloaded recursively", async () => {
  const [module, modules] = ["example.org/net", join(root, "modules")];
  const names = ["chart/Chart.yaml", "chart/templates/a.yaml", "charts.md"].map(
    (name) => `${module}@v1.0.0/${name}`,
  );
  const hash = Buffer.from(sha256(names.map((name) => `${sha256(name)}  ${name}\n`).join("")), "hex");
  await writeFileAtomic(join(modules, "net/go.mod"), `require ${module} v1.0.0`);
  await writeFileAtomic(join(modules, "net/go.sum"), `${module} v1.0.0 h1:${hash.toString("base64")}`);
  const zip = zipSync(Object.fromEntries(names.map((name) => [name, Buffer.from(name)])));
  mirror.files.set(`/proxy.golang.org/${module}/@v/v1.0.0.zip`, zip);
  const source = { kind: "module-files", group: "net", files: { "./": { module, path: "chart/" } } } as const;
  const part = { ...partsStore.part("cilium-chart"), source };
  const store = new PartsStore({ root, catalogue: [part], modules, architecture: "amd64" });
  const plan = { downloads: [part], builds: [], unavailable: new Map() };
  await applyPlan(store, plan, { env: { CASTLE_MIRROR: mirror.url }, report: () => undefined });
  const files = await readdir(await store.resolve(part.name), { recursive: true });
  expect(files.toSorted()).toEqual(["Chart.yaml", "templates", "templates/a.yaml"]);
});

test("an image that lacks the program fails with the program's path", async () => {
  const reference = `docker.io/library/registry:${versions.registry.slice(1)}`;
  mirror.addImage(reference, [await packProgram("another", Buffer.from("another"))]);
  await expect(open().download("registry")).rejects.toThrow("has no program bin/registry");
});

test.each(["talosctl", "pebble"])("an interrupted download of %s resumes", async (name) => {
  const interrupt = new AbortController();
  const { store, download, publish } = open(LINUX, interrupt.signal);
  const content = randomBytes(100_000);
  await publish(name, content);
  mirror.limit = 60_000;
  const first = download(name).catch(() => "interrupted");
  const listSizes = async () => {
    const files = await readdir(store.downloads, { recursive: true });
    return Promise.all(files.map(async (file) => (await stat(join(store.downloads, file))).size));
  };
  await expect.poll(listSizes).toContain(60_000);
  interrupt.abort();
  expect(await first).toBe("interrupted");
  await open().download(name);
  expect(mirror.requests.at(-1)?.range).toBe("bytes=60000-");
  expect(content.equals(await readFile(await store.resolve(name)))).toBe(true);
});

test("a pinned hash takes precedence over the server's checksums", async () => {
  const url = `https://dl.k8s.io/release/${open().store.part("kubectl").version}/bin/linux/amd64/kubectl`;
  const { store, publish, downloader } = open(LINUX, undefined, { [url]: sha256("the real one") });
  const download = () =>
    downloader.download({ part: store.part("kubectl"), folder: root, onProgress: () => undefined });
  await publish("kubectl", Buffer.from("another one"));
  await expect(download()).rejects.toThrow(/SHA-256|checksum/);
  await publish("kubectl", Buffer.from("the real one"));
  await download();
  expect(await readFile(join(root, "kubectl"), "utf8")).toBe("the real one");
});
