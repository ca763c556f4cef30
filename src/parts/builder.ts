import { rm } from "node:fs/promises";
import pMap from "p-map";
import { CastleError } from "../support/errors/castle-error.ts";
import { isFailure } from "../support/errors/failure.ts";
import { asSubsteps, type Report, runStep } from "../support/journal/step.ts";
import { isDiskFull } from "../support/disk-full.ts";
import type { Environment } from "../support/http.ts";
import { BuildProgress } from "./build-progress.ts";
import {
  assertBuildSpace,
  type CacheOptions,
  freeBuildSpace,
  hasRoomForSources,
  isFull,
  locateBuild,
} from "./build-space.ts";
import { downloadDebianPackages, listDebianPackages } from "./debian-download.ts";
import { DownloadAhead } from "./download-ahead.ts";
import { Downloader } from "./downloader.ts";
import { GoToolchain } from "./go-toolchain.ts";
import { type BuildContext, makePart } from "./make-part.ts";
import { isNeededFirst } from "./part-sets.ts";
import { isBuildable, type Part } from "./part.ts";
import type { PartsPlan } from "./plan.ts";
import { withStoreLock } from "./store-lock.ts";
import type { PartsStore } from "./store.ts";

export interface BuildOptions extends CacheOptions {
  readonly report: Report;
  /** Has the settings of proxies and mirrors. */
  readonly env?: Environment;
  readonly signal?: AbortSignal | undefined;
  /** Called when the work begins, and after each part. */
  readonly onAdvance?: () => void;
}

interface Work extends BuildOptions {
  readonly env: Environment;
  readonly signal: AbortSignal;
  readonly onStored: (part: Part) => void;
  /** Ends all other work as well. */
  readonly onError: (error: unknown) => void;
}

const PARALLEL_DOWNLOADS = 4;

/**
 * Like `applyPlan`, but returns as soon as the first parts are ready. `PartsStore.resolve` waits for the others.
 * @returns the end of all work
 */
export function startPlan(
  store: PartsStore,
  { plan, first }: { readonly plan: PartsPlan; readonly first: readonly string[] },
  options: BuildOptions,
): Promise<{ readonly whole: Promise<void> }> {
  return new Promise((resolve, reject) => {
    const onAdvance = () => {
      if (!first.some((name) => store.isUnderway(name))) resolve({ whole });
    };
    const whole = applyPlan(store, plan, { ...options, onAdvance });
    whole.then(() => resolve({ whole }), reject);
  });
}

/**
 * Downloads and builds at the same time. Each finished part is kept, so the next run continues where this one ended.
 * @throws CastleError parts/disk-full, parts/build-failed, parts/busy, download/…, image/…
 */
export async function applyPlan(
  store: PartsStore,
  { downloads, builds }: PartsPlan,
  options: BuildOptions,
): Promise<void> {
  if (downloads.length + builds.length === 0) return;
  await withStoreLock(store.objects.root, async () => {
    await store.objects.clearStaging();
    const underway = store.announce([...downloads, ...builds]);
    const failed = new AbortController();
    const work: Work = {
      env: {},
      ...options,
      signal: AbortSignal.any([failed.signal, options.signal ?? failed.signal]),
      onStored: ({ name }) => {
        underway.built(name);
        if (!failed.signal.aborted) options.onAdvance?.();
      },
      onError: (error) => {
        underway.end(error);
        failed.abort(error);
      },
    };
    options.onAdvance?.();
    await Promise.all([
      download(store, downloads, work).catch(work.onError),
      build(store, builds, work).catch(work.onError),
    ]);
    await store.objects.clearStaging();
    failed.signal.throwIfAborted();
    await rm(store.downloads, { recursive: true, force: true });
  });
}

async function download(store: PartsStore, parts: readonly Part[], work: Work): Promise<void> {
  if (parts.length === 0) return;
  const { env, signal } = work;
  const downloader = new Downloader(store, { env, signal });
  const report = asSubsteps("download", work.report);
  const downloadPart = (part: Part) => {
    const id = `pull-${part.name}`;
    const onProgress = (message: string) => report({ type: "progress", id, message });
    return runStep(report, { id, title: `${part.name} ${part.version}` }, async () => {
      // Files of a pinned module are the same bytes that a build copies.
      const origin = part.source.kind === "module-files" ? "built" : "pulled";
      await store.add(part, origin, (folder) => downloader.download({ part, folder, onProgress }));
      work.onStored(part);
    }).catch((error: unknown) => work.onError(explainDownloadError(part, error)));
  };
  const title = `Download ${parts.length === 1 ? "1 part" : `${parts.length} parts`}`;
  const ordered = parts.toSorted((one, other) => Number(isNeededFirst(other)) - Number(isNeededFirst(one)));
  await runStep(work.report, { id: "download", title }, async () => {
    await pMap(ordered, async (part) => signal.aborted || (await downloadPart(part)), {
      concurrency: PARALLEL_DOWNLOADS,
    });
    signal.throwIfAborted();
  });
}

function explainDownloadError(part: Part, cause: unknown): unknown {
  const { name, version } = part;
  if (!isFailure(cause)) return cause;
  const alternative = isBuildable(part) ? "; castle parts build compiles the missing parts instead" : "";
  return new CastleError(cause.code, {
    message: `${name} ${version} could not be downloaded: ${cause.message}`,
    hint: `${cause.hint ?? "run the same command again to resume"}${alternative}`,
    cause,
  });
}

async function build(store: PartsStore, parts: readonly Part[], work: Work): Promise<void> {
  if (parts.length === 0) return;
  const { modules, downloads, architecture } = store;
  const { signal, env, report } = work;
  const location = locateBuild(store, work);
  const { caches, keepCaches } = location;
  await caches.clearTemporary();
  await assertBuildSpace(parts, location);
  const onWarning = (message: string) => report({ type: "warning", message });
  const debian = { downloads, architecture, env, signal, onWarning };
  const packages = listDebianPackages(parts);
  if (packages.length > 0) {
    const step = { id: "debian", title: `Download ${packages.length} Debian packages` };
    await runStep(report, step, async () => {
      await downloadDebianPackages(packages, debian);
    });
  }
  const go = new GoToolchain({ modules, caches, signal });
  const ahead = new DownloadAhead(go);
  const progress = new BuildProgress(parts, report);
  try {
    for (const [index, part] of parts.entries()) {
      signal.throwIfAborted();
      const left = parts.slice(index + 1);
      if (await hasRoomForSources([part, ...left], location)) ahead.advance(left);
      await progress.track(part, () => buildPart(part, { store, go, debian, signal }));
      work.onStored(part);
      // Nothing may write to the caches while space is made in them.
      if (left.length === 0 || !(await hasRoomForSources(left, location))) await ahead.stop();
      await freeBuildSpace(left, location);
    }
  } catch (error) {
    work.onError(error);
    await ahead.stop();
    // castle's own data takes most of a full disk, and a resumed build needs space.
    if (isDiskFull(error) && !keepCaches) await caches.drop();
    return;
  }
  if (!keepCaches) await caches.drop();
  progress.finish();
}

async function buildPart(part: Part, context: BuildContext): Promise<void> {
  const { store, signal } = context;
  const { root } = store.objects;
  try {
    // A part with downloaded content counts as downloaded, so that a forced build replaces it too.
    await Promise.all(part.needs.map((need) => store.resolve(need)));
    const origins = await Promise.all(part.needs.map((need) => store.origin(need)));
    const origin = origins.includes("pulled") ? "pulled" : "built";
    await store.add(part, origin, (folder) => makePart(part, folder, context));
  } catch (error) {
    if (error instanceof CastleError && error.code === "command/interrupted") throw error;
    if (signal?.aborted === true) throw error;
    const failure = `${part.name} ${part.version} could not be built`;
    const reason = error instanceof Error ? error.message : String(error);
    if (isDiskFull(error) || (await isFull(root))) {
      throw new CastleError("parts/disk-full", {
        message: `${failure}, because the disk of ${root} is full: ${reason}`,
        hint: "free up disk space, then run castle parts build to resume",
        cause: error,
      });
    }
    throw new CastleError("parts/build-failed", {
      message: `${failure}: ${reason}`,
      hint: "run castle parts build to resume",
      cause: error,
    });
  }
}
