import { createHash, randomUUID } from "node:crypto";
import { createReadStream } from "node:fs";
import { mkdir, open, readdir, readFile, rename, rm, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { exists } from "../../support/exists.ts";
import { tryReadJson } from "../../support/json.ts";
import { sha256 } from "../../support/sha256.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import type { ImageReference } from "./image-reference.ts";
import { blobFile, descriptorShape } from "./layout-image.ts";
import type { RegistryManifest } from "./registry-client.ts";

type Content = AsyncIterable<Uint8Array>;

/**
 * A folder of images by their full names. Files appear by rename and are verified when read, so several processes can
 * share the folder, and it can be deleted at any time.
 */
export class ImageStore {
  readonly #folder: string;

  constructor(folder: string) {
    this.#folder = folder;
  }

  async readManifest(image: ImageReference): Promise<RegistryManifest | undefined> {
    const descriptor = descriptorShape.safeParse(await tryReadJson(this.#nameFile(image))).data;
    if (descriptor === undefined) return undefined;
    const bytes = await readFile(blobFile(this.#folder, descriptor.digest)).catch(() => Buffer.alloc(0));
    return `sha256:${sha256(bytes)}` === descriptor.digest ? { descriptor, bytes } : undefined;
  }

  /** Stores it under the reference and under its digest. */
  async writeManifest(image: ImageReference, { descriptor, bytes }: RegistryManifest): Promise<void> {
    await writeFileAtomic(blobFile(this.#folder, descriptor.digest), bytes);
    for (const reference of new Set([descriptor.digest, image.reference])) {
      await writeFileAtomic(this.#nameFile({ ...image, reference }), JSON.stringify(descriptor));
    }
  }

  /** Reading a damaged blob fails and removes it. */
  async readBlob(digest: string): Promise<Content | undefined> {
    const file = blobFile(this.#folder, digest);
    if (!(await exists(file))) return undefined;
    return verify(createReadStream(file, { highWaterMark: 1 << 20 }), digest, async (isValid) => {
      if (!isValid) await rm(file, { force: true });
    });
  }

  /** Passes the content on and stores it meanwhile. @throws CastleError image/digest-mismatch */
  async *recordBlob(digest: string, content: Content): Content {
    const temporary = `${await this.#prepareBlobFile(digest)}.${randomUUID()}.tmp`;
    const handle = await open(temporary, "ax", 0o600);
    async function* copy() {
      for await (const chunk of content) {
        await handle.appendFile(chunk);
        yield chunk;
      }
    }
    try {
      yield* verify(copy(), digest, async (isValid) => {
        if (isValid && (await exists(temporary))) await this.moveBlob(digest, temporary);
      });
    } finally {
      await handle.close();
      await rm(temporary, { force: true });
    }
  }

  /** Takes over a verified file on the same file system. */
  async moveBlob(digest: string, file: string): Promise<void> {
    await rename(file, await this.#prepareBlobFile(digest));
  }

  /** Bytes of all blobs. */
  async measure(): Promise<number> {
    const blobs = join(this.#folder, "blobs", "sha256");
    const names = await readdir(blobs).catch(() => []);
    const files = await Promise.all(names.map((name) => stat(join(blobs, name)).catch(() => ({ size: 0 }))));
    return files.reduce((sum, { size }) => sum + size, 0);
  }

  async #prepareBlobFile(digest: string): Promise<string> {
    const file = blobFile(this.#folder, digest);
    await mkdir(dirname(file), { recursive: true, mode: 0o700 });
    return file;
  }

  #nameFile({ registry, repository, reference }: ImageReference): string {
    return join(this.#folder, "names", registry, repository, `@${reference}`);
  }
}

/** Holds the last chunk back until the digest is checked, because a client hangs up once it has all bytes. */
async function* verify(
  content: Content,
  digest: string,
  onEnd: (isValid: boolean) => Promise<void>,
): Content {
  const hash = createHash("sha256");
  let last: Uint8Array | undefined;
  for await (const chunk of content) {
    if (last !== undefined) yield last;
    hash.update(chunk);
    last = chunk;
  }
  const found = `sha256:${hash.digest("hex")}`;
  await onEnd(found === digest);
  if (found !== digest) {
    throw new CastleError("image/digest-mismatch", { message: `requested ${digest} but received ${found}` });
  }
  if (last !== undefined) yield last;
}
