import {
  assertNotAutomated,
  describeAutomation,
  showsRelease,
  writeImage,
} from "../../../clients/git/edit/image-edit.ts";
import type { Tip } from "../../../clients/git/repository.ts";
import { releaseTag, type SourceFacts } from "../release.ts";
import type { Delivery, ReleaseName } from "./delivery.ts";
import { readFluxObjects, waitForFluxSync, type FluxSync } from "./flux-sync.ts";
import { assertForward, type LiveRelease, readLiveRelease } from "./live-release.ts";
import type { DeliveryRun } from "./run.ts";

/** The state before any change. */
export interface PreflightResult {
  readonly live: LiveRelease;
  /** The manifests' commit with that release; undefined if the repository is empty. */
  readonly tip: string | undefined;
  readonly sync: FluxSync | undefined;
  /** This commit's release, if it is live and the registry has it: there is nothing to build. */
  readonly current: ReleaseName | undefined;
  readonly warnings: readonly string[];
  /** For display. */
  readonly detail: string;
}

export interface PreflightOptions {
  readonly source: SourceFacts;
  /** The manifests' last commit, if it was fetched a moment ago. */
  readonly tip?: Tip | undefined;
  /** Stop after the push, and leave the commit to Flux's image automation. */
  readonly pushOnly?: boolean;
}

/** A sample release, to test whether the manifest can be edited. */
const TRIAL_RELEASE = { tag: "castle-0000000", digest: `sha256:${"0".repeat(64)}` };

/**
 * Checks registry, repository and cluster in parallel, without changing them.
 * @throws CastleError with the exit code of the phase that would fail
 */
export async function runPreflight(
  delivery: Delivery,
  run: DeliveryRun,
  { source, tip: fetched, pushOnly = false }: PreflightOptions,
): Promise<PreflightResult> {
  const { registry, image, site, manifests, cluster, signal } = delivery;
  const { commit } = source;
  const tag = releaseTag(site.name, commit);
  const nameOf = (digest: string | undefined) => (digest === undefined ? undefined : { commit, tag, digest });
  const digestLookup = registry.digest(image.repository, tag);
  const tagged = digestLookup.then(async (digest) => {
    // An existing tag needs no write access.
    if (digest === undefined) await registry.checkWritable(image.repository);
    return digest;
  });
  const { repository } = manifests;
  const live = Promise.resolve(fetched ?? repository.fetchTip()).then(async (tip) => {
    const found = await readLiveRelease(delivery, tip);
    run.progress.live = found.tag;
    if (pushOnly || isCurrentRelease(found, nameOf(await digestLookup.catch(() => undefined))))
      return { ...found, tip: tip.commit };
    assertNotAutomated(found.place);
    await repository.checkWritable(tip);
    writeImage(found.file, found.place, TRIAL_RELEASE, found.isPlaceholder ? site.image : undefined);
    return { ...found, tip: tip.commit };
  });
  const forward = live.then((found) => assertForward(commit, found.commit, delivery.ancestry));
  const sync =
    cluster === undefined || pushOnly
      ? Promise.resolve(undefined)
      : Promise.all([readFluxObjects(cluster, signal), live]).then(([objects, { place, tip }]) =>
          waitForFluxSync({ cluster, signal, tip }, objects, repository.remote, place.file),
        );
  await Promise.allSettled([tagged, live, forward, sync]);
  // The first error in this order counts, because later ones may be its result.
  const release = nameOf(await run.within("registry", tagged));
  const place = await run.within("gitops", live);
  const found = await forward.then(() => sync);
  return {
    live: place,
    tip: place.tip,
    sync: found,
    current: isCurrentRelease(place, release) ? release : undefined,
    warnings: [...source.warnings, ...automationWarnings(place, pushOnly), ...(found?.warnings ?? [])],
    detail: place.isPlaceholder ? "nothing is live yet" : `current release: ${place.tag ?? place.digest}`,
  };
}

/** Warnings about image policies of Flux on this image. */
function automationWarnings({ place, watched }: LiveRelease, pushOnly: boolean): readonly string[] {
  const unmarked = `${place.file}:${place.line} has no {"$imagepolicy": …} marker, so Flux will not deploy this image`;
  if (pushOnly) return place.policy === undefined ? [unmarked] : [];
  if (place.policy !== undefined) return [describeAutomation(place)];
  return watched.map(
    (one) =>
      `${one.file}:${one.line} makes Flux scan for new tags of ${one.name}. Before you add {"$imagepolicy": …} to ${place.file}:${place.line}, switch to castle publish --push-only`,
  );
}

function isCurrentRelease({ place }: LiveRelease, release: ReleaseName | undefined): boolean {
  return release !== undefined && showsRelease(place, release);
}
