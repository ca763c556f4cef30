import { rm } from "node:fs/promises";
import { join } from "node:path";
import { CastleError } from "../../errors/castle-error.ts";
import type { Report } from "../../journal/step.ts";
import { isDiskFull } from "../../support/disk-full.ts";
import { BuildProgress } from "./build-progress.ts";
import { isFull, freeBuildSpace, assertBuildSpace, hasRoomForSources } from "./build-space.ts";
import { DownloadAhead } from "./download-ahead.ts";
import { GoCaches } from "./go-caches.ts";
import { GoToolchain } from "./go-toolchain.ts";
import type { Part } from "./part.ts";
import { makePart, type BuildContext } from "./make-part.ts";
import type { PartsStore } from "./store.ts";
import { withStoreLock } from "./store-lock.ts";
import { buildTools, ensureTools } from "./tool-requirements.ts";

export interface BuildOptions {
  readonly report: Report;
  /** Installs Debian packages of missing tools instead of failing. */
  readonly installTools?: boolean;
  /** Keeps the Go caches for the next build (12 GiB), even where space is short. */
  readonly keepCaches?: boolean;
  /** Folder of the Go caches; by default inside the store. */
  readonly caches?: string;
  readonly signal?: AbortSignal | undefined;
  /** Called when the build begins, and after each part. */
  readonly onAdvance?: () => void;
}

/**
 * As `ensureParts`, but is back as soon as the first of these parts are there. Until the others are, too,
 * `PartsStore.resolve` waits for them.
 * @returns the end of the build
 */
export function ensureFirstParts(
  store: PartsStore,
  { first, names }: { readonly first: readonly string[]; readonly names: readonly string[] },
  options: BuildOptions,
): Promise<{ readonly whole: Promise<void> }> {
  return new Promise((resolve, reject) => {
    const onAdvance = () => {
      if (!first.some((name) => store.isUnderway(name))) resolve({ whole });
    };
    const whole = ensureParts(store, names, { ...options, onAdvance });
    whole.then(() => resolve({ whole }), reject);
  });
}

/**
 * Makes sure that these parts are in the store: makes what is missing or broken, in dependency order. Each finished
 * part is kept, so a killed build goes on where it was.
 * @throws CastleError parts/tools-missing, parts/disk-full, parts/build-failed, parts/busy
 */
export async function ensureParts(
  store: PartsStore,
  names: readonly string[],
  options: BuildOptions,
): Promise<void> {
  if ((await store.missing(names)).length === 0) return;
  await withStoreLock(store.objects.root, async () => {
    // Checked again: another build may have ended just before this one got the lock.
    const parts = await store.missing(names);
    if (parts.length > 0) await build(store, parts, options);
  });
}

async function build(store: PartsStore, parts: readonly Part[], options: BuildOptions): Promise<void> {
  const { root } = store.objects;
  const { modules } = store;
  const { signal, keepCaches = false } = options;
  await ensureTools(await buildTools(parts, modules), options.installTools === true);
  await store.objects.clearStaging();
  const caches = new GoCaches(options.caches ?? join(root, "go"));
  await caches.clearTemporary();
  const location = { root, modules, caches, keepCaches };
  await assertBuildSpace(parts, location);
  const go = new GoToolchain({ modules, caches, signal });
  const context = { store, go, downloads: join(root, "downloads"), signal };
  const ahead = new DownloadAhead(go);
  const progress = new BuildProgress(parts, options.report);
  const underway = store.announce(parts);
  options.onAdvance?.();
  try {
    for (const [index, part] of parts.entries()) {
      signal?.throwIfAborted();
      const left = parts.slice(index + 1);
      if (await hasRoomForSources([part, ...left], location)) ahead.advance(left);
      await progress.track(part, () => buildPart(part, context));
      underway.built(part.name);
      options.onAdvance?.();
      // Nothing may write to the caches while space is made in them.
      if (left.length === 0 || !(await hasRoomForSources(left, location))) await ahead.stop();
      await freeBuildSpace(left, location);
    }
  } catch (error) {
    underway.end(error);
    await ahead.stop();
    // Most of a full disk is castle's own data; a build that goes on later needs room.
    if (isDiskFull(error) && !keepCaches) await caches.drop();
    throw error;
  } finally {
    await rm(context.downloads, { recursive: true, force: true });
  }
  if (!keepCaches) await caches.drop();
  progress.finish();
}

async function buildPart(part: Part, context: BuildContext): Promise<void> {
  const { objects } = context.store;
  const staged = await objects.stage();
  try {
    await makePart(part, staged, context);
    await objects.put(staged, {
      name: part.name,
      version: part.version,
      key: await context.store.key(part.name),
      origin: "built",
    });
  } catch (error) {
    const full = isDiskFull(error) || (await isFull(objects.root));
    await rm(staged, { recursive: true, force: true });
    if (error instanceof CastleError && error.code === "command/interrupted") throw error;
    if (context.signal?.aborted === true) throw error;
    throw full ? diskFull(part, objects.root, error) : buildFailed(part, error);
  }
}

function diskFull({ name, version }: Part, root: string, cause: unknown): CastleError {
  return new CastleError("parts/disk-full", {
    message: `${name} ${version} could not be built, because the disk of ${root} is full: ${errorMessage(cause)}`,
    hint: "free some disk, then castle parts build goes on with what is left",
    cause,
  });
}

function buildFailed({ name, version }: Part, cause: unknown): CastleError {
  return new CastleError("parts/build-failed", {
    message: `${name} ${version} could not be built: ${errorMessage(cause)}`,
    hint: "castle parts build goes on with what is left",
    cause,
  });
}

function errorMessage(cause: unknown): string {
  return cause instanceof Error ? cause.message : String(cause);
}
