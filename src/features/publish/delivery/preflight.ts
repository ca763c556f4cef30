import {
  assertNotAutomated,
  describeAutomation,
  showsRelease,
  writeImage,
} from "../../../clients/git/edit/image-edit.ts";
import type { Tip } from "../../../clients/git/repository.ts";
import { releaseTag } from "../release.ts";
import type { Delivery, ReleaseName } from "./delivery.ts";
import { type FluxSync, readFluxObjects, waitForFluxSync } from "./flux-sync.ts";
import { assertForward, type LiveRelease, readLiveRelease } from "./live-release.ts";
import type { DeliveryRun, Phase } from "./run.ts";

/** The state before any change. */
export interface PreflightResult {
  readonly live: LiveRelease;
  /** The manifests' commit with that release; undefined if the repository is empty. */
  readonly tip: string | undefined;
  readonly sync: FluxSync | undefined;
  /** This commit's release, if it is live and the registry has it: there is nothing to build. */
  readonly current: ReleaseName | undefined;
  readonly warnings: readonly string[];
  /** For people. */
  readonly detail: string;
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
  { commit, tip: fetched }: { readonly commit: string; readonly tip: Tip | undefined },
): Promise<PreflightResult> {
  const { registry, image, site, manifests, cluster, signal } = delivery;
  const tag = releaseTag(site.name, commit);
  const checks = new Checks(run);
  const nameOf = (digest: string | undefined) => (digest === undefined ? undefined : { commit, tag, digest });
  const digestLookup = registry.digest(image.repository, tag);
  const tagged = checks.add("registry", async () => {
    const digest = await digestLookup;
    // An existing tag needs no write access.
    if (digest === undefined) await registry.checkWritable(image.repository);
    return digest;
  });
  const live = checks.add("gitops", async () => {
    const { repository } = manifests;
    const tip = fetched ?? (await repository.fetchTip());
    const found = await readLiveRelease(delivery, tip);
    run.progress.live = found.tag;
    if (isCurrentRelease(found, nameOf(await digestLookup.catch(() => undefined))))
      return { ...found, tip: tip.commit };
    assertNotAutomated(found.place);
    await repository.checkWritable(tip);
    writeImage(found.file, found.place, TRIAL_RELEASE, found.isPlaceholder ? site.image : undefined);
    return { ...found, tip: tip.commit };
  });
  void checks.add("source", async () => assertForward(commit, (await live).commit, delivery.ancestry));
  const sync = checks.add("source", async () => {
    if (cluster === undefined) return undefined;
    const [objects, { place, tip }] = await Promise.all([readFluxObjects(cluster, signal), live]);
    return waitForFluxSync({ cluster, signal, tip }, objects, manifests.repository.remote, place.file);
  });
  await checks.done();
  const [place, digest, found] = await Promise.all([live, tagged, sync]);
  const release = nameOf(digest);
  return {
    live: place,
    tip: place.tip,
    sync: found,
    current: isCurrentRelease(place, release) ? release : undefined,
    warnings: [...automationWarnings(place), ...(found?.warnings ?? [])],
    detail: place.tag === undefined ? "nothing is live yet" : `current release: ${place.tag}`,
  };
}

/** Warnings about image policies of Flux on this image. */
function automationWarnings({ place, watched }: LiveRelease): readonly string[] {
  if (place.policy !== undefined) return [describeAutomation(place)];
  return watched.map(
    (one) =>
      `${one.file}:${one.line} makes Flux scan for new tags of ${one.name}. Image policies cannot sort commit hashes, so do not add {"$imagepolicy": …} to ${place.file}:${place.line}`,
  );
}

function isCurrentRelease({ place }: LiveRelease, release: ReleaseName | undefined): boolean {
  return release !== undefined && showsRelease(place, release);
}

class Checks {
  readonly #run: DeliveryRun;
  readonly #all: { readonly phase: Phase; readonly work: Promise<unknown> }[] = [];

  constructor(run: DeliveryRun) {
    this.#run = run;
  }

  add<T>(phase: Phase, work: () => Promise<T>): Promise<T> {
    const running = work();
    running.catch(() => {});
    this.#all.push({ phase, work: running });
    return running;
  }

  /** Reports the first error in the order of the checks, because later ones may be its result. */
  async done(): Promise<void> {
    await Promise.allSettled(this.#all.map(({ work }) => work));
    for (const { phase, work } of this.#all) {
      await work.catch((error: unknown) => {
        throw this.#run.failed(error, phase);
      });
    }
  }
}
