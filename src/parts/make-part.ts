import { chmod, cp, link, mkdir, readdir, rename, rm, stat, symlink } from "node:fs/promises";
import { basename, join } from "node:path";
import type { Layer } from "../clients/registry/layer.ts";
import { writeLayer } from "../clients/registry/layer-writer.ts";
import type { ImageRecipe } from "../clients/registry/recipe.ts";
import { treeEntries } from "../clients/registry/tree-entries.ts";
import { mediaTypes } from "../clients/registry/descriptor.ts";
import { run } from "../support/run.ts";
import { imageBase } from "./debian-base.ts";
import type { DebianDownloadOptions } from "./debian-download.ts";
import { unpackDebian } from "./debian-tree.ts";
import type { GoToolchain } from "./go-toolchain.ts";
import { copyHostNode } from "./host-node.ts";
import { assembleImage } from "./image-assembly.ts";
import { writeNginxBase } from "./nginx-base.ts";
import { assembleNodeRootfs, type NodePieces } from "./node-rootfs.ts";
import { type Part, runsOnHost, singleProgram, type VmImage } from "./part.ts";
import type { PartsStore } from "./store.ts";
import { assembleImager, buildVmImage, generateSigningKeys, type ImagerPieces } from "./vm-imager.ts";
import { unpackWheel, type Wheel } from "./wheel.ts";

export interface BuildContext {
  readonly store: PartsStore;
  readonly go: GoToolchain;
  readonly debian: DebianDownloadOptions;
  readonly signal?: AbortSignal | undefined;
}

/** Builds one part in an empty folder. Its dependencies are already in the store. */
export async function makePart(part: Part, folder: string, context: BuildContext): Promise<void> {
  const { store, go, debian, signal } = context;
  const { source } = part;
  switch (source.kind) {
    case "go": {
      const { wheel } = source;
      if (wheel !== undefined && (await takeCompiled(part, wheel, folder, context))) return;
      return go.build(
        source,
        folder,
        runsOnHost(part) ? store.host : { os: "linux", architecture: store.architecture },
      );
    }
    case "release":
      throw new Error("it can only be downloaded");
    case "module-files":
      return go.copyFiles(source, folder);
    case "c": {
      const target = join(folder, singleProgram(part) ?? part.name);
      await run("gcc", ["-Os", "-static", "-s", "-o", target, join(store.modules, source.file)]);
      return;
    }
    case "host-node":
      return copyHostNode(folder);
    case "image-base": {
      const tree = join(folder, "tree");
      await unpackDebian(imageBase, { ...debian, folder: tree });
      await writeLayer(treeEntries(tree), { blobs: folder, compression: "none", signal });
      await rm(tree, { recursive: true });
      return;
    }
    case "ca-certificates":
      return makeCertificateBundle(folder, context);
    case "nginx-base":
      return writeNginxBase({
        folder,
        configuration: join(store.modules, "nginx"),
        ...debian,
        architecture: store.architecture,
      });
    case "image":
      return makeImage(source.recipe, folder, context);
    case "node-rootfs":
      return assembleNodeRootfs({ ...(await resolveNodePieces(store)), ...source }, { ...debian, folder });
    case "vm-imager":
      return assembleImager(await resolveImagerPieces(store), { ...debian, folder });
    case "vm-keys":
      return generateSigningKeys(folder);
    case "vm-image":
      return makeVmImage(source, { version: part.version, folder }, context);
    case "node-images": {
      const images = await Promise.all(
        source.images.map(async ({ part: image, ...about }) => ({
          ...about,
          layout: await store.resolve(image),
        })),
      );
      const input = JSON.stringify(images);
      await run(await store.resolve("image-unpacker"), [folder], { input, timeout: 300_000 });
      return;
    }
    case "provider-mirror":
      return writeProviderMirror(source, part.version.slice(1), folder, store);
  }
}

async function makeImage(recipe: ImageRecipe, folder: string, context: BuildContext): Promise<void> {
  const { store, signal } = context;
  const programs: Record<string, string> = {};
  for (const need of Object.values(recipe.programs)) programs[need] = await store.resolve(need);
  const baseLayer = await provideBaseLayer(recipe, folder, context);
  const certificates =
    recipe.certificates === true ? join(await store.resolve("ca-certificates"), BUNDLE) : undefined;
  const { architecture } = store;
  return assembleImage({ recipe, architecture, baseLayer, certificates, programs, folder, signal });
}

async function makeVmImage(
  image: VmImage,
  target: { readonly version: string; readonly folder: string },
  { store, signal }: BuildContext,
): Promise<void> {
  const imager = await store.resolve("vm-imager");
  const keys = image.secureBoot ? await store.resolve("vm-keys") : undefined;
  return buildVmImage(image, { ...target, imager, keys, signal });
}

async function resolveNodePieces(store: PartsStore): Promise<NodePieces> {
  return {
    machined: await store.resolve("machined"),
    containerd: await store.resolve("containerd"),
    runc: await store.resolve("runc"),
    plugins: await store.resolve("cni-plugins"),
    flannel: await store.resolve("flannel-cni"),
    files: await store.resolve("talos-files"),
  };
}

export async function resolveImagerPieces(store: PartsStore): Promise<ImagerPieces> {
  return {
    ...(await resolveNodePieces(store)),
    programs: await store.resolve("vm-programs"),
    udev: await store.resolve("vm-files"),
    scripts: join(store.modules, "vm"),
  };
}

function takeCompiled(
  part: Part,
  wheel: Wheel,
  folder: string,
  { store: { host, downloads }, signal }: BuildContext,
): Promise<boolean> {
  const [target, work] = [join(folder, part.name), join(downloads, "wheel")];
  return unpackWheel(wheel, {
    version: part.version.slice(1),
    target,
    work,
    architecture: host.architecture,
    signal,
  });
}

const BUNDLE = "ca-certificates.crt";

async function makeCertificateBundle(folder: string, { debian }: BuildContext): Promise<void> {
  const tree = join(folder, "tree");
  await unpackDebian({ packages: ["ca-certificates"], drop: [] }, { ...debian, folder: tree });
  await rename(join(tree, "etc/ssl/certs", BUNDLE), join(folder, BUNDLE));
  await rm(tree, { recursive: true });
}

async function provideBaseLayer(
  { base, tree }: ImageRecipe,
  layout: string,
  { store, debian, signal }: BuildContext,
): Promise<Layer | undefined> {
  if (base) return storedLayer(await store.resolve("image-base"));
  if (tree === undefined) return undefined;
  const folder = join(layout, "tree");
  await unpackDebian(tree.debian, { ...debian, folder });
  if (tree.files !== undefined) await cp(await store.resolve(tree.files), folder, { recursive: true });
  for (const name of await readdir(folder)) if (name.endsWith(".sh")) await chmod(join(folder, name), 0o755);
  for (const [path, target] of Object.entries(tree.links)) await symlink(target, join(folder, path));
  const blobs = join(layout, "blobs", "sha256");
  const layer = await writeLayer(treeEntries(folder), { blobs, compression: "none", signal });
  await rm(folder, { recursive: true });
  return layer;
}

/** The one blob of the image base; its name is its digest. */
async function storedLayer(folder: string): Promise<Layer> {
  const [name = ""] = await readdir(folder);
  const file = join(folder, name);
  const digest = `sha256:${name}`;
  const { size } = await stat(file);
  return { descriptor: { mediaType: mediaTypes.tarLayer, digest, size }, diffId: digest, file };
}

/** Terraform's unpacked layout, under both registries' names: Terraform and OpenTofu use different ones. */
async function writeProviderMirror(
  source: Extract<Part["source"], { kind: "provider-mirror" }>,
  version: string,
  folder: string,
  store: PartsStore,
): Promise<void> {
  const program = await store.resolve(source.program);
  for (const registry of ["registry.terraform.io", "registry.opentofu.org"]) {
    const home = join(
      folder,
      registry,
      source.address,
      version,
      `${store.host.os}_${store.host.architecture}`,
    );
    await mkdir(home, { recursive: true });
    await link(program, join(home, `${basename(program)}_v${version}`));
  }
}
