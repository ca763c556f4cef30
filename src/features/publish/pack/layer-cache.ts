import { mkdir, readdir, rm, stat, utimes } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { mediaTypes } from "../../../clients/registry/descriptor.ts";
import type { Layer } from "../../../clients/registry/layer.ts";
import { tryReadJson } from "../../../support/json.ts";
import { sha256 } from "../../../support/sha256.ts";
import { writeFileAtomic } from "../../../support/write-file.ts";
import { hashFile } from "../../../support/partial-file.ts";

const digest = z.string().regex(/^sha256:[0-9a-f]{64}$/);
const record = z.object({ digest, diffId: digest, size: z.number().int().nonnegative() });

export interface CachedLayer {
  readonly layer: Layer;
  readonly reused: boolean;
}

/** Days to keep an unused layer. */
const KEEP_DAYS = 30;

/**
 * A cache for layers, by the content they are made from. May be deleted at any time; damaged layers are built again.
 */
export class LayerCache {
  readonly #folder: string;
  readonly #blobs: string;

  constructor(folder: string) {
    this.#folder = join(folder, "layers");
    this.#blobs = join(this.#folder, "blobs");
  }

  /**
   * @param content everything that the layer's bytes depend on
   * @param make writes the layer into a folder of blobs, named by its digest
   */
  async layer(content: object, make: (blobs: string) => Promise<Layer>): Promise<CachedLayer> {
    await mkdir(this.#blobs, { recursive: true });
    const key = sha256(JSON.stringify(content));
    const path = join(this.#folder, `${key}.json`);
    const kept = await this.#read(path);
    if (kept !== undefined) {
      const now = new Date();
      await Promise.all([utimes(path, now, now), utimes(kept.file, now, now)]).catch(() => undefined);
      return { layer: kept, reused: true };
    }
    const layer = await make(this.#blobs);
    const { diffId, descriptor } = layer;
    const text = JSON.stringify({ digest: descriptor.digest, diffId, size: descriptor.size });
    await writeFileAtomic(path, text);
    return { layer, reused: false };
  }

  /** Deletes layers that were not used for a month. */
  async trim(now: Date): Promise<void> {
    for (const folder of [this.#folder, this.#blobs]) {
      for (const name of await readdir(folder)) {
        const path = join(folder, name);
        const found = await stat(path).catch(() => undefined);
        if (found?.isFile() !== true) continue;
        if (now.getTime() - found.mtimeMs > KEEP_DAYS * 86_400_000) await rm(path, { force: true });
      }
    }
  }

  async #read(path: string): Promise<Layer | undefined> {
    const { success, data } = record.safeParse(await tryReadJson(path));
    if (!success) return undefined;
    const hash = data.digest.slice("sha256:".length);
    const file = join(this.#blobs, hash);
    if ((await hashFile(file).catch(() => undefined)) !== hash) return undefined;
    const { digest, diffId, size } = data;
    return { descriptor: { mediaType: mediaTypes.gzipLayer, digest, size }, diffId, file };
  }
}
