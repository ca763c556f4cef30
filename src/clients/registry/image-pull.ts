import { constants, copyFile, mkdir, rename, stat } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { type Descriptor, mediaTypes } from "./descriptor.ts";
import { writeIndex } from "./image-layout.ts";
import { blobFile, parseManifest, selectPlatform } from "./layout-image.ts";
import type { RegistryClient, RegistryManifest } from "./registry-client.ts";

export interface PullOptions {
  readonly repository: string;
  /** A tag or a digest. */
  readonly reference: string;
  readonly architecture: "amd64" | "arm64";
  /** The OCI layout's folder. Blobs that are complete there are not fetched again. */
  readonly folder: string;
  /** A folder that keeps finished and partial blobs for other pulls, also concurrent ones. */
  readonly cache?: string | undefined;
  readonly signal?: AbortSignal | undefined;
  readonly onBlob?: (blob: Descriptor) => void;
}

/**
 * Pulls one image for one architecture into an OCI layout; every blob's hash is verified.
 * @throws CastleError image/not-found, image/digest-mismatch, image/registry-*
 */
export async function pullImage(registry: RegistryClient, options: PullOptions): Promise<Descriptor> {
  const { repository, folder } = options;
  const manifest = await platformManifest(registry, options);
  const { config, layers } = parseManifest(manifest.bytes);
  await mkdir(join(folder, "blobs", "sha256"), { recursive: true });
  for (const blob of [config, ...layers]) {
    if (await isWhole(folder, blob)) continue;
    await fetchBlob(registry, blob, options);
    options.onBlob?.(blob);
  }
  const { descriptor } = manifest;
  await writeFileAtomic(blobFile(folder, descriptor.digest), manifest.bytes, 0o644);
  const annotated = { ...descriptor, annotations: { "org.opencontainers.image.ref.name": repository } };
  await writeIndex(folder, annotated);
  return descriptor;
}

export async function platformManifest(
  registry: RegistryClient,
  { repository, reference, architecture }: Pick<PullOptions, "repository" | "reference" | "architecture">,
): Promise<RegistryManifest> {
  const found = await registry.manifest(repository, reference);
  const { mediaType } = found.descriptor;
  if (mediaType !== mediaTypes.index && mediaType !== mediaTypes.dockerList) return found;
  const digest = selectPlatform(found.bytes, architecture);
  if (digest === undefined) {
    throw new CastleError("image/not-found", {
      message: `${repository}:${reference} has no image for linux/${architecture}`,
    });
  }
  return registry.manifest(repository, digest);
}

/** A blob gets its name only after its hash was verified, so its size is enough to know that it is whole. */
async function isWhole(folder: string, blob: Descriptor): Promise<boolean> {
  const file = await stat(blobFile(folder, blob.digest)).catch(() => undefined);
  return file?.size === blob.size;
}

async function fetchBlob(registry: RegistryClient, blob: Descriptor, options: PullOptions): Promise<void> {
  const { repository, folder, cache = folder, signal } = options;
  const [saved, target] = [blobFile(cache, blob.digest), blobFile(folder, blob.digest)];
  await registry.saveBlob(repository, blob, saved, signal);
  if (saved === target) return;
  await copyFile(saved, `${target}.partial`, constants.COPYFILE_FICLONE);
  await rename(`${target}.partial`, target);
}
