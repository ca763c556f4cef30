import { readFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { sha256 } from "../../support/sha256.ts";
import { readBaseImage } from "./base-image.ts";
import type { Descriptor } from "./descriptor.ts";
import { writeConfiguredLayout } from "./image-layout.ts";
import { writeLayer } from "./layer-writer.ts";
import type { TarEntry } from "./tar-entry.ts";
import { treeEntries } from "./tree-entries.ts";

/** Where the base's nginx looks. */
const SITE = "srv/site";
const RELEASE = "srv/release";

export interface SiteImageOptions {
  /** OCI layout of an image that starts nginx. */
  readonly base: string;
  /** The folder `parts/nginx`, which replaces the base's configuration; the part `nginx-base` has it already. */
  readonly configuration?: string | undefined;
  /** Folder of the finished pages. */
  readonly pages: string;
  /** What `/healthz` answers: the release's name. */
  readonly release: string;
  /** Folder of the layout to write. */
  readonly folder: string;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Puts a folder of pages on the base as one more layer and writes the image's OCI layout. The same base, pages
 * and release give the same digest on every machine.
 * @returns the descriptor of the manifest
 * @throws CastleError build/base, image/layout-broken (the base), image/unsupported-file (a device or socket in the pages)
 */
export async function writeSiteImage(options: SiteImageOptions): Promise<Descriptor> {
  const { base, configuration, pages, release, folder, signal } = options;
  const { layers, document } = await readBaseImage(base);
  const settings = configuration === undefined ? [] : await configurationEntries(configuration);
  const site = await writeLayer([...settings, ...(await siteEntries(pages, release))], {
    blobs: join(folder, "blobs", "sha256"),
    compression: "none",
    signal,
  });
  const all = [...layers, site];
  const config = {
    ...document,
    rootfs: { type: "layers", diff_ids: all.map(({ diffId }) => diffId) },
    history: document.history?.concat({ created: "1970-01-01T00:00:00Z", created_by: "castle" }),
  };
  return writeConfiguredLayout(folder, all, { config });
}

function configurationEntries(folder: string): Promise<TarEntry[]> {
  return Promise.all(
    ["castle-headers.conf", "conf.d/default.conf", "nginx.conf"].map(async (path) => {
      const content = await readFile(join(folder, basename(path)));
      return { type: "file", path: `etc/nginx/${path}`, mode: 0o644, content } as const;
    }),
  );
}

async function siteEntries(pages: string, release: string): Promise<TarEntry[]> {
  const entries: TarEntry[] = [{ type: "directory", path: "srv", mode: 0o755 }];
  const content = Buffer.from(`${release}\n`);
  entries.push({ type: "file", path: RELEASE, mode: 0o644, content });
  entries.push({ type: "directory", path: SITE, mode: 0o755 });
  for (const entry of treeEntries(pages, SITE)) {
    if (entry.type === "directory") entries.push({ ...entry, mode: 0o755 });
    else if (entry.type !== "file") entries.push(entry);
    else {
      const bytes = entry.content instanceof Uint8Array ? entry.content : await readFile(entry.content.file);
      entries.push({ ...entry, mode: 0o644, modified: contentTime(sha256(bytes)) });
    }
  }
  return entries;
}

/** Earliest time and range of times made from content, in seconds: 2001 to 2018. */
export const FIRST_TIME = 1_000_000_000;
export const TIME_SPAN = 2 ** 29;

/**
 * A modification time made from the content. nginx makes the ETag from time and size, so with a fixed time, an edit of
 * the same size would get the answer "not modified".
 * @param sha256 hex
 * @returns seconds since 1970
 */
export function contentTime(sha256: string): number {
  return FIRST_TIME + (Number.parseInt(sha256.slice(0, 8), 16) % TIME_SPAN);
}
