import { readFileSync } from "node:fs";
import { join } from "node:path";
import { listParentFolders } from "../../../clients/git/tree-entry.ts";
import { contentTime } from "../../../clients/registry/site-image.ts";
import type { OutputTree } from "../build/output-tree.ts";
import type { LayerKind, ReleaseFile } from "../release.ts";
import { gzip, type LayerEntry } from "./release-layer.ts";
import { isCompressible, layerKind } from "./served-file.ts";
import { SITE_ROOT } from "./server-configuration.ts";

type SiteLayer = Extract<LayerKind, "assets" | "html">;

/** The files of one layer, without their content. */
interface SiteContent {
  readonly files: readonly ReleaseFile[];
  readonly links: OutputTree["links"];
}

export function selectContent(kind: SiteLayer, { files, links }: OutputTree): SiteContent {
  const isOurs = ({ path }: { readonly path: string }) => layerKind(path) === kind;
  return { files: files.filter(isOurs), links: links.filter(isOurs) };
}

/** The entries of a layer: folders first, each file followed by its compressed copy. */
export function* siteEntries(folder: string, { files, links }: SiteContent): Generator<LayerEntry> {
  const known = new Set<string>();
  const names = new Set(files.map(({ path }) => path));
  for (const { path, sha256, bytes } of files) {
    yield* parentFolders(`${SITE_ROOT}/${path}`, known);
    const content = readFileSync(join(folder, path));
    const entry = {
      type: "file",
      path: `${SITE_ROOT}/${path}`,
      mode: 0o644,
      content,
      modified: contentTime(sha256),
    } as const;
    if (!isCompressible(path, bytes)) {
      yield { entry, incompressible: layerKind(path) === "assets" };
      continue;
    }
    const packed = gzip(content);
    yield { entry, packed };
    // The site may contain its own compressed copy.
    if (names.has(`${path}.gz`)) continue;
    yield { entry: { ...entry, path: `${entry.path}.gz`, content: packed }, incompressible: true };
  }
  for (const { path, target } of links) {
    yield* parentFolders(`${SITE_ROOT}/${path}`, known);
    yield { entry: { type: "symlink", path: `${SITE_ROOT}/${path}`, target } };
  }
}

/** The parent folders of a path, from the top and each once, because unpackers differ if they are missing. */
export function* parentFolders(path: string, known: Set<string>): Generator<LayerEntry> {
  for (const folder of listParentFolders(path)) {
    if (known.has(folder)) continue;
    known.add(folder);
    yield { entry: { type: "directory", path: folder, mode: 0o755 } };
  }
}
