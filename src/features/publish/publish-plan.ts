import { readLayoutImage } from "../../clients/registry/layout-image.ts";
import { ignoreCode } from "../../support/errors/failure.ts";
import type { Delivery } from "./delivery/delivery.ts";
import { adoptPushedImage, compareFiles } from "./delivery/pushed-image.ts";
import { uniqueBlobs } from "./delivery/registry-push.ts";
import { readReleaseFacts, type ReleaseFacts } from "./delivery/release-facts.ts";
import { REGISTRY_STEP } from "./delivery/run.ts";
import { type PublishOptions, runBuildPhase, startRun } from "./publish.ts";
import type { PackedRelease } from "./release.ts";
import type { PublishPlan } from "./documents.ts";

/**
 * Builds and compares; changes nothing outside of this machine.
 * @throws CastleError as a publication does until its push
 */
export async function planRelease(
  delivery: Delivery,
  options: Omit<PublishOptions, "autoRollback">,
): Promise<PublishPlan> {
  const { run, preflight } = await startRun(delivery, options);
  const { live } = preflight;
  const name = live.digest === undefined ? undefined : { commit: "", tag: "", digest: live.digest };
  const liveFacts = name && (await readReleaseFacts(delivery, name).catch(ignoreCode("image/not-found")));
  const packed = await runBuildPhase(delivery, run, live, options);
  const current = preflight.current === undefined ? undefined : liveFacts;
  const push = await run.phase(REGISTRY_STEP, () => planPush(delivery, packed, current));
  const { digest, files, pages = packed.pages } = push.facts;
  return {
    site: delivery.site.name,
    commit: packed.commit,
    tag: packed.tag,
    digest,
    live: live.tag,
    same: live.digest === digest,
    ...compareFiles(liveFacts?.files ?? [], files),
    unlisted: live.digest !== undefined && (liveFacts === undefined || liveFacts.files.length === 0),
    pages,
    bytes: packed.files.reduce((sum, { bytes }) => sum + bytes, 0),
    push: { blobs: push.blobs.length, bytes: push.blobs.reduce((sum, { size }) => sum + size, 0) },
    warnings: [...preflight.warnings, ...packed.warnings, ...push.warnings],
  };
}

/** @param current the live release, if it is that of this commit */
async function planPush(delivery: Delivery, packed: PackedRelease, current: ReleaseFacts | undefined) {
  const { registry, image } = delivery;
  const nothing = { blobs: [], warnings: [], detail: "already has the release" };
  if (current !== undefined) return { ...nothing, facts: current };
  const tagged = (await registry.digest(image.repository, packed.tag)) ?? packed.digest;
  if (tagged !== packed.digest) return { ...nothing, ...(await adoptPushedImage(delivery, packed, tagged)) };
  const { config } = await readLayoutImage(packed.layout);
  const all = uniqueBlobs([...packed.layers, config]);
  const present = await Promise.all(all.map(({ digest }) => registry.hasBlob(image.repository, digest)));
  const blobs = all.filter((_, index) => present[index] !== true);
  return { facts: packed, blobs, warnings: [], detail: `${blobs.length} of ${all.length} blobs are missing` };
}
