import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { type Descriptor, mediaTypes } from "../../../clients/registry/descriptor.ts";
import { writeBlob, writeConfiguredLayout } from "../../../clients/registry/image-layout.ts";
import type { Layer } from "../../../clients/registry/layer.ts";
import { sha256 } from "../../../support/sha256.ts";
import type { OutputTree } from "../build/output-tree.ts";
import {
  type PackedRelease,
  releaseAnnotations,
  type LayerKind,
  releaseTag,
  type SourceFacts,
} from "../release.ts";
import type { SiteLock } from "../../../formats/site-lock.ts";
import { type BaseImage, readBaseImage } from "../../../clients/registry/base-image.ts";
import { type CachedLayer, LayerCache } from "./layer-cache.ts";
import { type LayerEntry, writeReleaseLayer } from "./release-layer.ts";
import { renderSbom } from "./sbom.ts";
import { listPorts, renderServerConfiguration, SITE_ROOT } from "./server-configuration.ts";
import { parentFolders, selectContent, siteEntries } from "./site-entries.ts";

export interface PackOptions {
  readonly site: string;
  readonly source: SourceFacts;
  readonly lock: SiteLock;
  /** OCI layout of the lock's base. */
  readonly base: string;
  readonly output: OutputTree;
  /** Folder for the image's OCI layout; empty or missing. */
  readonly layout: string;
  /** Folder for layers and resized pictures of earlier releases; may be deleted at any time. */
  readonly cache: string;
}

/**
 * Adds the pages to the base image. The same pages and commit give the same digest on every machine.
 * @throws CastleError build/base, image/layout-broken
 */
export async function packRelease(options: PackOptions): Promise<Omit<PackedRelease, "warnings">> {
  const { source, lock, output, layout } = options;
  const tag = releaseTag(options.site, source.commit);
  const base = await readBaseImage(options.base);
  const ports = listPorts(base.port, lock);
  const layers = [
    ...base.layers.map((layer): SiteLayer => ({ kind: "base", layer, reused: true })),
    ...(await packSiteLayers(options, tag, ports)),
  ];
  const pages = output.files.filter(({ path }) => isPage(path)).length;
  await mkdir(join(layout, "blobs", "sha256"), { recursive: true });
  const document = renderSbom({ tag, source, lock, files: output.files });
  const spdx = await writeBlob(join(layout, "blobs", "sha256"), SPDX, document);
  const annotations = buildAnnotations(options, { tag, pages, spdx });
  const all = layers.map(({ layer }) => layer);
  const config = buildConfig(base, { annotations, ports }, source.committedAt, all);
  const manifest = await writeConfiguredLayout(layout, all, { config, annotations });
  const referrer = await writeReferrer(layout, manifest, spdx);
  return {
    commit: source.commit,
    ports,
    lowPorts: ports.filter((port) => port < 1024 && port !== base.port),
    tag,
    digest: manifest.digest,
    layout,
    base: options.base,
    layers: layers.map(({ layer: { descriptor, diffId }, ...rest }) => ({ ...descriptor, diffId, ...rest })),
    files: output.files,
    pages,
    annotations,
    ...referrer,
  };
}

/** Whether a file is a page. */
export function isPage(path: string): boolean {
  return /\.html?$/.test(path);
}

interface SiteLayer extends CachedLayer {
  readonly kind: LayerKind;
}

async function packSiteLayers(
  { lock, output, cache }: PackOptions,
  tag: string,
  ports: readonly number[],
): Promise<readonly SiteLayer[]> {
  const kept = new LayerCache(cache);
  const texts = renderServerConfiguration({ release: tag, ports, files: output.files });
  const config = await kept.layer({ layout: lock.layout, texts }, (blobs) =>
    writeReleaseLayer(blobs, textEntries(texts)),
  );
  const layers: SiteLayer[] = [{ kind: "config", ...config }];
  for (const kind of ["assets", "html"] as const) {
    const content = selectContent(kind, output);
    // An empty layer would only cost a request.
    if (content.files.length === 0 && content.links.length === 0) continue;
    const made = await kept.layer({ layout: lock.layout, ...content }, (blobs) =>
      writeReleaseLayer(blobs, siteEntries(output.folder, content)),
    );
    layers.push({ kind, ...made });
  }
  await kept.trim(new Date());
  return layers;
}

function* textEntries(texts: Readonly<Record<string, string>>): Generator<LayerEntry> {
  const known = new Set<string>();
  for (const [path, text] of Object.entries(texts)) {
    yield* parentFolders(path, known);
    yield { entry: { type: "file", path, mode: 0o644, content: Buffer.from(text) } };
  }
  // nginx needs the folder even if the release has no files of a kind.
  yield* parentFolders(`${SITE_ROOT}/`, known);
}

function buildAnnotations(
  { site, source, lock }: PackOptions,
  { tag, pages, spdx }: { readonly tag: string; readonly pages: number; readonly spdx: Descriptor },
): Record<string, string> {
  const [repository = "", digest = ""] = lock.base.split("@");
  const { pages: pageCount, sbom: document, layout, selection } = releaseAnnotations;
  const selected = [source.prefix ?? "", ...(source.skipSubmodules ?? []).toSorted()].join("\n");
  return {
    [layout]: String(lock.layout),
    [pageCount]: String(pages),
    [document]: spdx.digest,
    ...(selected === "" ? {} : { [selection]: sha256(selected) }),
    "org.opencontainers.image.base.digest": digest,
    "org.opencontainers.image.base.name": repository,
    "org.opencontainers.image.created": source.committedAt,
    "org.opencontainers.image.ref.name": tag,
    "org.opencontainers.image.revision": source.commit,
    "org.opencontainers.image.title": site,
    "org.opencontainers.image.version": tag,
  };
}

/** The base image's configuration with the site's layers; entry point, user and environment stay unchanged. */
function buildConfig(
  { document, layers }: BaseImage,
  { annotations, ports }: Pick<PackedRelease, "annotations" | "ports">,
  committedAt: string,
  all: readonly Layer[],
): object {
  const { history = [], config } = document;
  return {
    ...document,
    created: committedAt,
    config: {
      ...config,
      ExposedPorts: {
        ...config.ExposedPorts,
        ...Object.fromEntries(ports.map((port) => [`${port}/tcp`, {}])),
      },
      Labels: { ...config.Labels, ...annotations },
    },
    rootfs: { type: "layers", diff_ids: all.map(({ diffId }) => diffId) },
    history: [
      ...history,
      ...all.slice(layers.length).map(() => ({ created: committedAt, created_by: "castle publish" })),
    ],
  };
}

const SPDX = "application/spdx+json";
const EMPTY = "application/vnd.oci.empty.v1+json";

/** The SPDX document as an artifact that names the image as its subject. */
async function writeReferrer(
  layout: string,
  subject: Descriptor,
  spdx: Descriptor,
): Promise<Pick<PackedRelease, "sbom" | "sbomBlobs">> {
  const blobs = join(layout, "blobs", "sha256");
  const config = await writeBlob(blobs, EMPTY, {});
  const sbom = await writeBlob(blobs, mediaTypes.manifest, {
    schemaVersion: 2,
    mediaType: mediaTypes.manifest,
    artifactType: SPDX,
    config,
    layers: [spdx],
    subject,
  });
  return { sbom, sbomBlobs: [config, spdx] };
}
