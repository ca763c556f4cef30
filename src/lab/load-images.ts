import { statfs } from "node:fs/promises";
import { CastleError } from "../support/errors/castle-error.ts";
import { type ArchivedImage, readImageArchive } from "../clients/registry/image-archive.ts";
import { parseImageName, splitReference } from "../clients/registry/image-name.ts";
import { type ImageReference, parseImageReference } from "../clients/registry/image-reference.ts";
import { ImageStore } from "../clients/registry/image-store.ts";
import { machineArchitecture } from "../support/architecture.ts";
import { openScratch } from "../support/scratch-folder.ts";
import type { LabFolders } from "./folders.ts";
import { readSeededTag, registryStorage } from "./lan/registry-seed.ts";
import type { LoadedImage } from "./documents.ts";

interface LoadOptions {
  /** Replaces the names in an archive of one image. */
  readonly as?: string | undefined;
  readonly dryRun: boolean;
  readonly signal: AbortSignal;
}

const MAX_ARCHIVE_BYTES = 64 * 2 ** 30;
/** Kubelets evict pods when less than half of this is free. */
const RESERVED_BYTES = 2 ** 30;

/**
 * Stores the images of an archive where the lab's nodes pull them. Checks all before it stores any.
 * @throws CastleError image/archive-invalid, image/reference-invalid
 */
export async function loadImages(
  folders: LabFolders,
  openInput: () => NodeJS.ReadableStream,
  { as, dryRun, signal }: LoadOptions,
): Promise<LoadedImage[]> {
  const store = new ImageStore(folders.loadedImages);
  const { bavail, bsize } = await statfs(folders.state);
  const limit = Math.max(0, Math.min(MAX_ARCHIVE_BYTES, bavail * bsize - RESERVED_BYTES));
  const scratch = await openScratch("load", folders.state);
  try {
    const { images, blobs } = await readImageArchive(openInput(), { folder: scratch.path, limit, signal });
    const named = nameImages(images, as);
    const loaded: LoadedImage[] = [];
    for (const [name, { manifest }] of named) {
      const { digest } = manifest.descriptor;
      const target = parseImageReference(name);
      await assertNotShadowed(folders, target, digest);
      const before = (await store.readManifest(target))?.descriptor.digest;
      const change = before === digest ? "unchanged" : "replaced";
      loaded.push({ name, digest, change: before === undefined ? "added" : change });
    }
    if (dryRun) return loaded;
    for (const [digest, file] of blobs) await store.moveBlob(digest, file);
    for (const [name, { manifest, children }] of named) {
      const target = parseImageReference(name);
      for (const child of children)
        await store.writeManifest({ ...target, reference: child.descriptor.digest }, child);
      await store.writeManifest(target, manifest);
    }
    return loaded;
  } finally {
    await scratch.remove();
  }
}

function nameImages(images: readonly ArchivedImage[], as: string | undefined): Map<string, ArchivedImage> {
  if (as !== undefined && new Set(images.map(({ manifest }) => manifest.descriptor.digest)).size > 1) {
    throw invalidError(
      "--as applies to one image, but the archive has several",
      "save one image per archive",
    );
  }
  const platform = `linux/${machineArchitecture()}`;
  const entries = images.flatMap((image) => {
    const names = as === undefined ? image.names : [as];
    if (names.length === 0) {
      throw invalidError(
        "an image in the archive has no name",
        "add --as NAME:TAG, or save it by name: docker save NAME:TAG",
      );
    }
    return names.map((name) => [expandName(name), image] as const);
  });
  // A name may be listed once for each platform.
  const named = new Map(entries.filter(([, { platforms }]) => platforms.includes(platform)));
  for (const [name, { platforms }] of entries) {
    if (named.has(name)) continue;
    throw invalidError(
      `${name} is for ${platforms.join(", ") || "no platform"}, but the lab runs ${platform}`,
      `build or pull it with --platform ${platform}, and save it again`,
    );
  }
  return named;
}

/** As a kubelet reads it: `web` is docker.io/library/web:latest. */
function expandName(text: string): string {
  const { name, tag, digest } = splitReference(text);
  const { registry, repository } = parseImageName(name);
  return `${registry}/${repository}${tag === undefined && digest !== undefined ? `@${digest}` : `:${tag ?? "latest"}`}`;
}

async function assertNotShadowed(
  folders: LabFolders,
  { repository, reference }: ImageReference,
  digest: string,
): Promise<void> {
  const own = await readSeededTag(registryStorage(folders), repository, reference);
  if (own === undefined || own === digest) return;
  throw invalidError(
    `the lab has its own ${repository}:${reference}, which nodes would pull instead`,
    "load it under another tag with --as NAME:TAG",
  );
}

function invalidError(message: string, hint: string): CastleError {
  return new CastleError("image/archive-invalid", { message, hint });
}
