import { createReadStream } from "node:fs";
import { readFile, realpath, stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import { buffer } from "node:stream/consumers";
import { z } from "zod";
import { CastleError } from "../../support/errors/castle-error.ts";
import { exists } from "../../support/exists.ts";
import { parseJson } from "../../support/json.ts";
import { hashFile } from "../../support/partial-file.ts";
import { sha256 } from "../../support/sha256.ts";
import { type Descriptor, mediaTypes } from "./descriptor.ts";
import { descriptorShape, manifestShape } from "./layout-image.ts";
import type { RegistryManifest } from "./registry-client.ts";
import { MAX_DOCUMENT_BYTES } from "./registry-response.ts";
import { type UnpackOptions, unpackArchive } from "./unpack-archive.ts";

interface ImageContent {
  /** What the name refers to. */
  readonly manifest: RegistryManifest;
  /** The manifests under an index. */
  readonly children: readonly RegistryManifest[];
  /** For example linux/amd64. */
  readonly platforms: readonly string[];
}

export interface ArchivedImage extends ImageContent {
  readonly names: readonly string[];
}

export interface ImageArchive {
  readonly images: readonly ArchivedImage[];
  /** Verified files by digest. */
  readonly blobs: ReadonlyMap<string, string>;
}

const MAX_DOCUMENTS = 2_000;
const entryShape = descriptorShape.extend({ annotations: z.record(z.string(), z.string()).default({}) });
const indexShape = z.object({ manifests: z.array(entryShape).min(1) });

const configShape = z.object({
  os: z.string().default("unknown"),
  architecture: z.string().default("unknown"),
});
const dockerShape = z
  .array(
    z.object({ Config: z.string(), RepoTags: z.array(z.string()).nullish(), Layers: z.array(z.string()) }),
  )
  .min(1);

/** Unpacks and verifies an OCI archive or the output of `docker save`. @throws CastleError image/archive-invalid */
export async function readImageArchive(
  input: NodeJS.ReadableStream,
  options: UnpackOptions,
): Promise<ImageArchive> {
  try {
    await unpackArchive(input, options);
    return await new ArchiveReader(options).read();
  } catch (cause) {
    options.signal.throwIfAborted();
    throw new CastleError("image/archive-invalid", {
      message: `the archive cannot be loaded: ${cause instanceof Error ? cause.message : String(cause)}`,
      hint: "docker save -o FILE NAME:TAG writes a suitable archive; it may be compressed with gzip",
      cause,
    });
  }
}

class ArchiveReader {
  readonly #options: UnpackOptions;
  /** By file. Images share layers. */
  readonly #digests = new Map<string, string>();
  #documents = 0;

  constructor(options: UnpackOptions) {
    this.#options = options;
  }

  async read(): Promise<ImageArchive> {
    const images: ArchivedImage[] = [];
    if (await this.#has("index.json")) {
      for (const { annotations, ...entry } of (await this.#readJson("index.json", indexShape)).manifests) {
        // Signatures and attestations that Docker saves beside an image.
        if ("io.containerd.manifest.subject" in annotations) continue;
        const name =
          annotations["io.containerd.image.name"] ?? annotations["org.opencontainers.image.ref.name"] ?? "";
        // Some tools write only the tag.
        images.push({ ...(await this.#readOci(entry)), names: /[:/]/.test(name) ? [name] : [] });
      }
    } else if (await this.#has("manifest.json")) {
      for (const entry of await this.#readJson("manifest.json", dockerShape))
        images.push(await this.#readDocker(entry));
    } else {
      throw new Error(
        "it has neither index.json nor manifest.json (docker export writes files, not an image)",
      );
    }
    return { images, blobs: new Map([...this.#digests].map(([file, digest]) => [digest, file])) };
  }

  async #readOci(descriptor: Descriptor): Promise<ImageContent> {
    await this.#verify(descriptor);
    const path = blobPath(descriptor);
    const document = await this.#readJson(path, z.union([indexShape, manifestShape]));
    const manifest = { descriptor, bytes: await readFile(join(this.#options.folder, path)) };
    if ("config" in document) {
      for (const blob of [document.config, ...document.layers]) await this.#verify(blob);
      return { manifest, children: [], platforms: [await this.#readPlatform(blobPath(document.config))] };
    }
    const found: ImageContent[] = [];
    for (const child of document.manifests) {
      // Docker leaves out the platforms that it has not pulled.
      if (await this.#has(blobPath(child))) found.push(await this.#readOci(child));
    }
    const children = found.flatMap((child) => [child.manifest].concat(child.children));
    return { manifest, children, platforms: found.flatMap(({ platforms }) => platforms) };
  }

  /** Before version 25, Docker saved no OCI manifest. */
  async #readDocker({
    Config,
    RepoTags,
    Layers,
  }: z.infer<typeof dockerShape>[number]): Promise<ArchivedImage> {
    const config = { mediaType: mediaTypes.config, ...(await this.#measure(Config)) };
    const layers: Descriptor[] = [];
    for (const path of Layers) {
      const [first] = await buffer(createReadStream((await this.#locate(path)).file, { end: 0 }));
      layers.push({
        mediaType: first === 0x1f ? mediaTypes.gzipLayer : mediaTypes.tarLayer,
        ...(await this.#measure(path)),
      });
    }
    const mediaType = mediaTypes.manifest;
    const bytes = Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType, config, layers }));
    const manifest = {
      bytes,
      descriptor: { mediaType, digest: `sha256:${sha256(bytes)}`, size: bytes.length },
    };
    return { names: RepoTags ?? [], manifest, children: [], platforms: [await this.#readPlatform(Config)] };
  }

  async #readPlatform(path: string): Promise<string> {
    const { os, architecture } = await this.#readJson(path, configShape);
    return `${os}/${architecture}`;
  }

  async #readJson<T>(path: string, shape: z.ZodType<T>): Promise<T> {
    this.#documents += 1;
    if (this.#documents > MAX_DOCUMENTS) throw new Error("it has too many images");
    const { file } = await this.#locate(path, MAX_DOCUMENT_BYTES);
    const parsed = shape.safeParse(parseJson(await readFile(file, "utf8")));
    if (!parsed.success) throw new Error(`${path} does not describe an image`);
    return parsed.data;
  }

  async #verify(blob: Descriptor): Promise<void> {
    const { digest, size } = await this.#measure(blobPath(blob));
    if (digest !== blob.digest || size !== blob.size) throw new Error(`${blobPath(blob)} is damaged`);
  }

  async #measure(path: string): Promise<{ digest: string; size: number }> {
    const { file, size } = await this.#locate(path);
    const digest = this.#digests.get(file) ?? `sha256:${await hashFile(file)}`;
    this.#digests.set(file, digest);
    return { digest, size };
  }

  /** Docker saves a repeated layer as a link. No link may lead out of the archive. */
  async #locate(path: string, limit = this.#options.limit): Promise<{ file: string; size: number }> {
    const { folder, signal } = this.#options;
    signal.throwIfAborted();
    const file = await realpath(resolve(folder, path)).catch(() => "");
    const found = file.startsWith(`${folder}/`) ? await stat(file) : undefined;
    if (found?.isFile() !== true) throw new Error(`${path} is missing`);
    if (found.size > limit) throw new Error(`${path} is too large`);
    return { file, size: found.size };
  }

  #has(path: string): Promise<boolean> {
    return exists(join(this.#options.folder, path));
  }
}

function blobPath({ digest }: Descriptor): string {
  return `blobs/${digest.replace(":", "/")}`;
}
