import { randomUUID } from "node:crypto";
import { constants } from "node:fs";
import { copyFile, link, mkdir, readFile, rename, rm, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { exists } from "../../support/exists.ts";
import type { StoreImage } from "../../parts/store.ts";
import { parseJson } from "../../support/json.ts";
import { sha256 } from "../../support/sha256.ts";

/** Its `repository` is what nodes ask for, without the registry's host: siderolabs/kubelet. */
export type SeedImage = StoreImage;

const descriptorShape = z.object({
  mediaType: z.string(),
  digest: z.string().regex(/^sha256:[0-9a-f]{64}$/),
  size: z.int().min(0),
  annotations: z.record(z.string(), z.string()).optional(),
});
type Descriptor = z.infer<typeof descriptorShape>;

const indexShape = z.object({ manifests: z.array(descriptorShape).min(1) });
const manifestShape = z.object({ config: descriptorShape, layers: z.array(descriptorShape) });

const INDEX_TYPES = new Set([
  "application/vnd.oci.image.index.v1+json",
  "application/vnd.docker.distribution.manifest.list.v2+json",
]);
const ROOT = "docker/registry/v2";
const REFERENCE = "org.opencontainers.image.ref.name";

/**
 * Writes images directly into Distribution's storage layout, hard-linking blobs if possible. The registry can keep
 * running, because the tag is written last. Idempotent.
 * @throws CastleError lan/image-broken
 */
export async function seedRegistry(storage: string, images: readonly SeedImage[]): Promise<void> {
  await settleAll(images.map((image) => seedImage(join(storage, ROOT), image)));
}

export function registryStorage({ state }: { readonly state: string }): string {
  return join(state, "registry");
}

/** The digest of a tag that was seeded or pushed. */
export function readSeededTag(storage: string, repository: string, tag: string): Promise<string | undefined> {
  const file = join(storage, ROOT, "repositories", repository, "_manifests/tags", tag, "current/link");
  return readFile(file, "latin1").catch(() => undefined);
}

async function seedImage(root: string, image: SeedImage): Promise<void> {
  const text = await readFile(join(image.layout, "index.json"), "utf8").catch(() => {
    throw brokenImageError(image, "index.json is missing");
  });
  const manifest = selectManifest(parse(image, indexShape, text, "index.json").manifests, image);
  const repository = join(root, "repositories", image.repository);
  await addManifest(manifest, { root, repository, image });
  const tag = join(repository, "_manifests/tags", image.tag);
  await writeLink(join(tag, "index", path(manifest), "link"), manifest);
  await writeLink(join(tag, "current/link"), manifest);
}

/** Selects the only image in a layout or, if there are several, the one whose reference is the tag. */
function selectManifest(manifests: readonly Descriptor[], image: SeedImage): Descriptor {
  const [only] = manifests;
  if (manifests.length === 1 && only !== undefined) return only;
  const named = manifests.find(({ annotations }) => {
    const reference = annotations?.[REFERENCE];
    return reference === image.tag || reference?.endsWith(`:${image.tag}`) === true;
  });
  if (named !== undefined) return named;
  throw brokenImageError(
    image,
    `index.json lists ${manifests.length} images and none is called ${image.tag}`,
  );
}

interface SeedTarget {
  readonly root: string;
  readonly repository: string;
  readonly image: SeedImage;
}

async function addManifest(descriptor: Descriptor, target: SeedTarget): Promise<void> {
  const { image, repository } = target;
  const source = blobOf(image, descriptor);
  const content = await readFile(source).catch(() => {
    throw brokenImageError(image, `the manifest ${descriptor.digest} is missing`);
  });
  if (`sha256:${sha256(content)}` !== descriptor.digest) {
    throw brokenImageError(image, `the manifest ${descriptor.digest} does not match its digest`);
  }
  const text = content.toString("utf8");
  if (INDEX_TYPES.has(descriptor.mediaType)) {
    const { manifests } = parse(image, indexShape, text, descriptor.digest);
    const present = await Promise.all(
      manifests.map(async (child) => ((await exists(blobOf(image, child))) ? child : undefined)),
    );
    const children = present.filter((child) => child !== undefined);
    // A layout may leave out platforms, but not all of them.
    if (children.length === 0)
      throw brokenImageError(image, `no platform of ${descriptor.digest} is present`);
    await settleAll(children.map((child) => addManifest(child, target)));
  } else {
    const { config, layers } = parse(image, manifestShape, text, descriptor.digest);
    await settleAll([config, ...layers].map((blob) => addLayer(blob, target)));
  }
  await addBlob(descriptor, target);
  await writeLink(join(repository, "_manifests/revisions", path(descriptor), "link"), descriptor);
}

async function addLayer(descriptor: Descriptor, target: SeedTarget): Promise<void> {
  await addBlob(descriptor, target);
  await writeLink(join(target.repository, "_layers", path(descriptor), "link"), descriptor);
}

async function addBlob(descriptor: Descriptor, { root, image }: SeedTarget): Promise<void> {
  const source = blobOf(image, descriptor);
  const found = await stat(source).catch(() => {
    throw brokenImageError(image, `the blob ${descriptor.digest} is missing`);
  });
  if (found.size !== descriptor.size) {
    throw brokenImageError(
      image,
      `the blob ${descriptor.digest} has ${found.size} bytes instead of ${descriptor.size}`,
    );
  }
  const hex = descriptor.digest.slice("sha256:".length);
  const target = join(root, "blobs/sha256", hex.slice(0, 2), hex, "data");
  const existing = await stat(target).catch(() => undefined);
  if (existing?.size === descriptor.size) return;
  await mkdir(dirname(target), { recursive: true });
  // A blob with the wrong size is left over from an interrupted push.
  await rm(target, { force: true });
  try {
    await link(source, target);
  } catch (error) {
    const code = error instanceof Error && "code" in error ? error.code : undefined;
    if (code === "EEXIST") return;
    if (code !== "EXDEV" && code !== "EPERM" && code !== "EMLINK") throw error;
    await copyWhole(source, target);
  }
}

async function copyWhole(source: string, target: string): Promise<void> {
  const temporary = `${target}.${randomUUID()}.tmp`;
  try {
    await copyFile(source, temporary, constants.COPYFILE_FICLONE);
    await rename(temporary, target);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
}

async function writeLink(file: string, { digest }: Descriptor): Promise<void> {
  const existing = await readFile(file, "latin1").catch(() => undefined);
  if (existing === digest) return;
  await mkdir(dirname(file), { recursive: true });
  const temporary = `${file}.${randomUUID()}.tmp`;
  await writeFile(temporary, digest);
  await rename(temporary, file);
}

function parse<T>(image: SeedImage, shape: z.ZodType<T>, text: string, what: string): T {
  const content = parseJson(text);
  if (content === undefined) throw brokenImageError(image, `${what} is not JSON`);
  const parsed = shape.safeParse(content);
  if (parsed.success) return parsed.data;
  throw brokenImageError(
    image,
    `${what} does not follow the OCI specification: ${z.prettifyError(parsed.error)}`,
  );
}

/** As Promise.all, but nothing is still running when it rejects, and the earliest in the list gives the error. */
export async function settleAll(works: readonly Promise<void>[]): Promise<void> {
  await Promise.allSettled(works);
  await Promise.all(works);
}

function blobOf(image: SeedImage, descriptor: Descriptor): string {
  return join(image.layout, "blobs", path(descriptor));
}

/** sha256/HEX */
function path(descriptor: Descriptor): string {
  return descriptor.digest.replace(":", "/");
}

function brokenImageError(image: SeedImage, what: string): CastleError {
  return new CastleError("lan/image-broken", {
    message: `the image ${image.repository}:${image.tag} in ${image.layout} is broken: ${what}`,
    hint: "castle parts verify",
    details: { repository: image.repository, tag: image.tag, layout: image.layout },
  });
}
