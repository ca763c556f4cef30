import { readLayoutImage } from "../../clients/registry/layout-image.ts";
import { ignoreCode } from "../../support/errors/failure.ts";
import type { Delivery } from "./delivery/delivery.ts";
import { runPreflight } from "./delivery/preflight.ts";
import { adoptPushedImage, compareFiles } from "./delivery/pushed-image.ts";
import { readReleaseFacts, type ReleaseFacts } from "./delivery/release-facts.ts";
import { DeliveryRun, ReleaseProgress } from "./delivery/run.ts";
import type { PublishOptions } from "./publish.ts";
import { type PackedRelease, releaseTag } from "./release.ts";
import type { PublishPlan } from "./documents.ts";

/**
 * Builds and compares; changes nothing outside of this machine.
 * @throws CastleError as a publication does until its push
 */
export async function planRelease(
  delivery: Delivery,
  { source, tip, build }: Pick<PublishOptions, "source" | "tip" | "build">,
): Promise<PublishPlan> {
  const tag = releaseTag(delivery.site.name, source.commit);
  const run = new DeliveryRun(delivery, new ReleaseProgress(tag));
  const preflight = await run.phase({ phase: "source", step: "preflight", title: "Preflight" }, () =>
    runPreflight(delivery, run, { commit: source.commit, tip }),
  );
  const { live } = preflight;
  const liveFacts = await readLiveFacts(delivery, live.digest);
  const packed = await run.phase({ phase: "build", step: "build", title: "Build" }, async () => {
    const release = await build(Promise.resolve(liveFacts?.pages));
    return { ...release, detail: `${release.pages} pages` };
  });
  const warnings = [...source.warnings, ...preflight.warnings, ...packed.warnings];
  for (const message of warnings) delivery.report({ type: "warning", message });
  const current = preflight.current === undefined ? undefined : liveFacts;
  const push = await run.phase({ phase: "registry", step: "registry", title: "Registry" }, () =>
    planPush(delivery, packed, current),
  );
  const { digest, files, pages = packed.pages } = push.facts;
  return {
    site: delivery.site.name,
    commit: source.commit,
    tag,
    digest,
    live: live.tag,
    same: live.digest === digest,
    ...compareFiles(liveFacts?.files ?? [], files),
    unlisted: live.digest !== undefined && (liveFacts === undefined || liveFacts.files.length === 0),
    pages,
    bytes: packed.files.reduce((sum, { bytes }) => sum + bytes, 0),
    push: {
      blobs: push.blobs.length,
      bytes: push.blobs.reduce((sum, { size }) => sum + size, 0),
    },
    warnings: [...warnings, ...push.warnings],
  };
}

async function readLiveFacts(
  delivery: Delivery,
  digest: string | undefined,
): Promise<ReleaseFacts | undefined> {
  if (digest === undefined) return undefined;
  return readReleaseFacts(delivery, { commit: "", tag: "", digest }).catch(ignoreCode("image/not-found"));
}

/** @param current the live release, if it is that of this commit */
async function planPush(delivery: Delivery, packed: PackedRelease, current: ReleaseFacts | undefined) {
  const { registry, image } = delivery;
  const nothing = { blobs: [], warnings: [], detail: "already has the release" };
  if (current !== undefined) return { ...nothing, facts: current };
  const tagged = (await registry.digest(image.repository, packed.tag)) ?? packed.digest;
  if (tagged !== packed.digest) return { ...nothing, ...(await adoptPushedImage(delivery, packed, tagged)) };
  const { config } = await readLayoutImage(packed.layout);
  const all = [...new Map([...packed.layers, config].map((blob) => [blob.digest, blob])).values()];
  const present = await Promise.all(all.map(({ digest }) => registry.hasBlob(image.repository, digest)));
  const blobs = all.filter((_, index) => present[index] !== true);
  return { facts: packed, blobs, warnings: [], detail: `${blobs.length} of ${all.length} blobs are missing` };
}
