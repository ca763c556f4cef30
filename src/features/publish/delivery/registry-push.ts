import { createReadStream } from "node:fs";
import { readFile } from "node:fs/promises";
import pMap from "p-map";
import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { isFailure } from "../../../support/errors/failure.ts";
import { type Descriptor, mediaTypes } from "../../../clients/registry/descriptor.ts";
import { pushImage } from "../../../clients/registry/image-push.ts";
import { blobFile, readLayoutImage } from "../../../clients/registry/layout-image.ts";
import { parseJson } from "../../../support/json.ts";
import { tryPoll } from "../../../support/poll.ts";
import type { PackedRelease } from "../release.ts";
import type { Delivery, ReleaseName } from "./delivery.ts";
import { tagTakenError } from "./pushed-image.ts";
import type { StepResult } from "../../../support/journal/step.ts";

/** The uploaded data, without blobs that the registry had already. */
export interface PushSummary {
  /** False if the registry already had the tag. */
  readonly written: boolean;
  readonly uploaded: { readonly blobs: number; readonly bytes: number };
  readonly mounted: number;
  readonly present: number;
  /** Rejected parts that the release does not need. */
  readonly warnings?: readonly string[];
}

interface PushOptions {
  /** Repository in the same registry with the base image, whose layers need no upload. */
  readonly mountFrom?: string | undefined;
  readonly onProgress?: (bytes: number, total: number) => void;
}

/** Milliseconds. GHCR and Docker Hub may list a new tag some seconds later. */
const TAG_POLL_INTERVAL_MS = 1_000;
const TAG_TIMEOUT_MS = 30_000;

/** More parallel uploads make some registries reject requests. */
const MAX_PARALLEL_PUSHES = 4;

/**
 * Pushes blobs, config and manifest by digest, the SBOM beside them, and the tag last, so that a tag always has a
 * complete image. Each upload is retried on its own.
 * @returns also the digest under the tag, which is not that of the release if another run wrote the tag
 * @throws CastleError image/registry-*
 */
export async function pushRelease(
  delivery: RegistryDelivery,
  release: PackedRelease,
  options: PushOptions = {},
): Promise<PushSummary & { readonly tagged: string }> {
  const { registry, signal } = delivery;
  const { repository } = delivery.image;
  const pushed = { uploaded: { blobs: 0, bytes: 0 }, mounted: 0, present: 0 };
  const readTag = () => registry.digest(repository, release.tag);
  const existing = await readTag();
  if (existing !== undefined) return { written: false, ...pushed, tagged: existing };
  const { manifest, config, layers } = await readLayoutImage(release.layout);
  const blobs = uniqueBlobs([...layers, config, ...release.sbomBlobs]);
  const total = blobs.reduce((sum, { size }) => sum + size, 0);
  const { mountFrom = repository } = options;
  const mount = mountFrom === repository ? {} : { mountFrom };
  let done = 0;
  await pMap(
    blobs,
    async (blob) => {
      const { size } = blob;
      const content = () => createReadStream(blobFile(release.layout, blob.digest));
      const what = (await registry.hasBlob(repository, blob.digest))
        ? "present"
        : await registry.pushBlob({ repository, blob, content, signal, ...mount });
      if (what === "uploaded") {
        pushed.uploaded.blobs += 1;
        pushed.uploaded.bytes += size;
      } else pushed[what] += 1;
      done += size;
      options.onProgress?.(done, total);
    },
    { concurrency: MAX_PARALLEL_PUSHES },
  );
  const [sbomWarning] = await Promise.all([
    registry.pushManifest(repository, release.digest, manifest).then(() => pushSbom(delivery, release)),
    pushBase(delivery, release),
  ]);
  // Registries cannot create a tag exclusively, so it is read immediately before and after the write.
  const concurrent = await readTag();
  if (concurrent !== undefined) return { written: false, ...pushed, tagged: concurrent };
  await registry.pushManifest(repository, release.tag, manifest);
  const tagged = await tryPoll(readTag, { interval: TAG_POLL_INTERVAL_MS, timeout: TAG_TIMEOUT_MS, signal });
  if (tagged === undefined) {
    throw new CastleError("image/registry-refused", {
      message: `${registry.host} accepted the tag ${release.tag} but still does not list it ${TAG_TIMEOUT_MS / 1_000} s later`,
      hint: "check the registry's retention rules, then publish again",
    });
  }
  return { written: true, ...pushed, tagged, ...(sbomWarning && { warnings: [sbomWarning] }) };
}

/** Gives a pushed image another tag. @throws CastleError publish/tag-taken, image/registry-* */
export async function addTag(
  { registry, image: { repository } }: RegistryDelivery,
  { tag, digest }: ReleaseName,
): Promise<StepResult> {
  const found = await registry.digest(repository, tag);
  if (found === undefined)
    await registry.pushManifest(repository, tag, await registry.manifest(repository, digest));
  else if (found !== digest)
    throw tagTakenError(`${repository}:${tag}`, { tag, found, built: digest }, "which is another image");
  return { detail: tag };
}

/**
 * Pushes the base image once, so that other machines can build the next release with the digest in castle.lock. Its
 * tag protects it from garbage collection.
 */
async function pushBase(
  { registry, image: { repository } }: RegistryDelivery,
  { base }: PackedRelease,
): Promise<void> {
  const { digest } = (await readLayoutImage(base)).manifest.descriptor;
  const tag = `base.${digest.slice("sha256:".length, "sha256:".length + 12)}`;
  if ((await registry.digest(repository, tag)) !== digest)
    await pushImage(registry, base, { repository, tag });
}

export function uniqueBlobs(blobs: readonly Descriptor[]): readonly Descriptor[] {
  return [...new Map(blobs.map((blob) => [blob.digest, blob])).values()];
}

/** The part of a delivery that concerns the registry. */
type RegistryDelivery = Pick<Delivery, "registry" | "image" | "site" | "report" | "signal">;

const referrerShape = z.object({
  artifactType: z.string().optional(),
  config: z.object({ mediaType: z.string() }),
  annotations: z.record(z.string(), z.string()).optional(),
});
/** Keeps unknown fields of other entries. */
const referrersShape = z.looseObject({
  mediaType: z.literal(mediaTypes.index).optional(),
  manifests: z.array(z.looseObject({ digest: z.string() })),
});

/**
 * Pushes the SBOM as a referrer of the image. A release works without it, so an error is only a warning.
 * @returns the reported warning, if any
 */
async function pushSbom(delivery: RegistryDelivery, release: PackedRelease): Promise<string | undefined> {
  const { registry, image, report } = delivery;
  const { sbom, digest, layout } = release;
  try {
    const bytes = await readFile(blobFile(layout, sbom.digest));
    const isListed = await registry.pushManifest(image.repository, sbom.digest, { bytes, descriptor: sbom });
    if (!isListed) await appendReferrer(delivery, digest, toReferrer(sbom, bytes));
    return undefined;
  } catch (error) {
    if (!isFailure(error)) throw error;
    const message = `Publishing without the SBOM, which ${registry.host} rejected: ${error.message}`;
    report({ type: "warning", message });
    return message;
  }
}

function toReferrer(sbom: Descriptor, manifest: Buffer) {
  const { artifactType, config, annotations } = referrerShape.parse(JSON.parse(manifest.toString("utf8")));
  return { ...sbom, artifactType: artifactType ?? config.mediaType, annotations };
}

/**
 * Registries without the referrers API keep a list under a tag made from the image's digest. It may also contain
 * signatures.
 * @see https://github.com/opencontainers/distribution-spec/blob/v1.1.1/spec.md#referrers-tag-schema
 */
async function appendReferrer(
  { registry, image: { repository } }: RegistryDelivery,
  subject: string,
  referrer: Descriptor,
): Promise<void> {
  const tag = subject.replace(":", "-");
  const others = (await readReferrers(registry, repository, tag)).filter(
    (one) => one.digest !== referrer.digest,
  );
  const manifests = [...others, referrer];
  const bytes = Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType: mediaTypes.index, manifests }));
  const descriptor = { mediaType: mediaTypes.index, digest: "", size: bytes.byteLength };
  await registry.pushManifest(repository, tag, { bytes, descriptor });
}

/** Checks the digest first, because downloading the manifest counts as a pull. */
async function readReferrers(registry: RegistryDelivery["registry"], repository: string, tag: string) {
  if ((await registry.digest(repository, tag)) === undefined) return [];
  const { bytes } = await registry.manifest(repository, tag);
  const found = referrersShape.safeParse(parseJson(Buffer.from(bytes).toString("utf8"))).data;
  if (found === undefined) {
    throw new CastleError("image/registry-refused", {
      message: `${repository}:${tag} already exists and is not a list of referrers`,
    });
  }
  return found.manifests;
}
