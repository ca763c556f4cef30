import { text } from "node:stream/consumers";
import { z } from "zod";
import { listExposedPorts } from "../../../clients/registry/base-image.ts";
import { parseManifest, selectPlatform } from "../../../clients/registry/layout-image.ts";
import { ignoreCode } from "../../../support/errors/failure.ts";
import { parseJson } from "../../../support/json.ts";
import { tryCall } from "../../../support/try-call.ts";
import { parseSbomFiles } from "../pack/sbom.ts";
import { type PackedRelease, releaseAnnotations, type ReleaseFile } from "../release.ts";
import type { Delivery, ReleaseName } from "./delivery.ts";
import type { LiveRelease } from "./live-release.ts";

/** The data that proves a release, from the packed image or from the registry. */
export interface ReleaseFacts extends ReleaseName {
  /** Digests that a runtime may report for the image: of its manifest or its config. */
  readonly imageIds: readonly string[];
  /** Empty for an image that castle did not build. */
  readonly files: readonly ReleaseFile[];
  /** Its responses have a header with the release's tag. */
  readonly isNamed: boolean;
  readonly pages: number | undefined;
}

const annotated = z.object({ annotations: z.record(z.string(), z.string()).optional() });

export function toReleaseFacts(release: PackedRelease, configDigest: string): ReleaseFacts {
  const { commit, tag, digest, files, pages } = release;
  return { commit, tag, digest, files, pages, imageIds: [digest, configDigest], isNamed: true };
}

/** @throws CastleError image/not-found, image/digest-mismatch, image/registry-* */
export async function readReleaseFacts(
  { registry, image: { repository } }: Pick<Delivery, "registry" | "image">,
  name: ReleaseName,
): Promise<ReleaseFacts> {
  const { bytes } = await registry.manifest(repository, name.digest);
  const annotations = annotationsOf(bytes);
  const sbom = annotations[releaseAnnotations.sbom];
  const files = sbom === undefined ? [] : parseSbomFiles(await registry.blob(repository, sbom, text));
  return {
    ...name,
    // The tag in its responses; the manifests may name it by another.
    tag: (sbom && annotations["org.opencontainers.image.version"]) ?? name.tag,
    imageIds: [name.digest, ...configOf(bytes)],
    files: [...files].map(([path, sha256]) => ({ path, sha256, bytes: 0 })),
    isNamed: annotations[releaseAnnotations.layout] !== undefined,
    pages: parsePageCount(annotations),
  };
}

/** Number of pages in the live release; undefined if castle did not build it. @throws CastleError image/registry-* */
export async function readPageCount(
  { registry, image }: Delivery,
  { tag, digest = tag }: Pick<LiveRelease, "tag" | "digest">,
): Promise<number | undefined> {
  if (digest === undefined) return undefined;
  const found = await registry.manifest(image.repository, digest).catch(ignoreCode("image/not-found"));
  return found && parsePageCount(annotationsOf(found.bytes));
}

/** The TCP ports that an image in the registry declares. @throws CastleError image/not-found, image/registry-* */
export async function readExposedPorts(delivery: Delivery, reference: string): Promise<readonly number[]> {
  const { registry, image } = delivery;
  const { bytes } = await registry.manifest(image.repository, reference);
  const [config] = configOf(bytes);
  if (config !== undefined)
    return listExposedPorts(parseJson(await registry.blob(image.repository, config, text)));
  const platform = tryCall(() => selectPlatform(bytes, "amd64") ?? selectPlatform(bytes, "arm64"));
  return platform === undefined ? [] : readExposedPorts(delivery, platform);
}

export function annotationsOf(manifest: Uint8Array): Readonly<Record<string, string>> {
  return annotated.parse(JSON.parse(Buffer.from(manifest).toString("utf8"))).annotations ?? {};
}

function parsePageCount(annotations: Readonly<Record<string, string>>): number | undefined {
  const pages = Number(annotations[releaseAnnotations.pages]);
  return Number.isInteger(pages) ? pages : undefined;
}

/** A multi-platform index has no config. */
function configOf(bytes: Uint8Array): readonly string[] {
  return tryCall(() => [parseManifest(bytes).config.digest]) ?? [];
}
