import { mkdir } from "node:fs/promises";
import { delimiter, dirname, isAbsolute, join } from "node:path";
import { CastleError } from "../../support/errors/castle-error.ts";
import { parseImageName } from "../../clients/registry/image-name.ts";
import { openRegistry, openUpstream } from "../../clients/registry/open-registry.ts";
import { versions } from "../../support/versions.ts";
import { findHugo } from "./build/find-hugo.ts";
import { assertFinishedPages } from "./build/generators.ts";
import { isMissingHomeLayout } from "./build/hugo-messages.ts";
import { buildWithHugo, createPageLister } from "./build/hugo.ts";
import { placeOutput } from "./build/output-address.ts";
import { REPOSITORY_FILES } from "./build/output-rules.ts";
import { type OutputTree, readOutput } from "./build/output-tree.ts";
import {
  buildEnvironment,
  type BuildFolders,
  buildFolders,
  type BuiltPages,
  runSiteProgram,
} from "./build/site-program.ts";
import { warnOfDatedPages } from "./build/unpublished-pages.ts";
import type { Delivery } from "./delivery/delivery.ts";
import { assertSupportedLayout } from "./lock/site-lock.ts";
import { assertArchitecture, CASTLE_BASE_IMAGE, findBase } from "../../clients/registry/base-image.ts";
import { isPage, type PackOptions, packRelease } from "./pack/pack-release.ts";
import type { PublishHost } from "./publish-site.ts";
import { type PackedRelease, publishesRoot } from "./release.ts";
import { exportCommit } from "./source/export-commit.ts";

export interface ReleaseOptions extends Omit<PackOptions, "output" | "layout"> {
  /** The host that serves the site; pages that link to another host are an error. Undefined: not known. */
  readonly host?: string | undefined;
  /** An empty or missing folder; the caller removes it when the release is pushed. */
  readonly work: string;
  /** The caller's environment; the site's program gets only a part of it. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Finds castle's own Hugo; undefined if it has another version. */
  readonly hugo: (version: string) => Promise<string | undefined>;
  /** Number of pages in the live release, from its annotation. */
  readonly livePages?: Promise<number | undefined>;
  /** Accept a site that loses half of its pages or more. */
  readonly allowFewerPages?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Builds a commit and packs it as an image on disk. Nothing leaves the machine.
 * @throws CastleError source/*, build/*
 */
export async function buildRelease(options: ReleaseOptions): Promise<PackedRelease> {
  const { source, lock, work } = options;
  assertSupportedLayout(lock);
  const empty = buildFolders(work);
  for (const folder of [empty.output, empty.home]) await mkdir(folder, { recursive: true });
  // Started early: asking a program for its version takes as long as exporting a small site.
  const program =
    lock.hugo === undefined ? Promise.resolve("") : findHugo(lock.hugo, options.environment, options.hugo);
  program.catch(() => {});
  const folders = { ...empty, tree: await exportCommit(source, empty.tree, options) };
  const site = await buildPages(options, folders, await program);
  const { pages, prefix } = site;
  // Hugo lists the pages while they are packed.
  const dated = warnOfDatedPages(site, source.committedAt);
  const listed = dated.catch(() => {});
  try {
    const output = readOutput({
      folder: pages,
      prefix,
      machinePaths: [work],
      notSecret: lock.notSecret ?? [],
      ...(lock.build.kind === "none" ? { leftOut: REPOSITORY_FILES } : {}),
    });
    const packed = await packRelease({ ...options, output, layout: join(work, "image") });
    const warnings = [...site.warnings, ...(await dated)];
    checkPages({ ...output, warnings }, await options.livePages, options);
    return { ...packed, warnings: [...warnings, ...output.warnings] };
  } finally {
    await listed;
  }
}

/** @param program the lock's Hugo; empty if it has none */
async function buildPages(
  options: ReleaseOptions,
  folders: BuildFolders,
  program: string,
): Promise<BuiltPages> {
  const { source, environment, lock, signal } = options;
  const env = buildEnvironment(environment, source, folders.home);
  const { build, hugo: version = "" } = lock;
  if (build.kind === "hugo")
    return buildWithHugo({ ...options, program, version, folders, env, remote: lock.remote });
  if (build.kind === "command") {
    if (isAbsolute(program)) env["PATH"] = `${dirname(program)}${delimiter}${env["PATH"]}`;
    const [file = "", ...args] = build.command;
    await runSiteProgram({ file, args, tree: folders.tree, env, signal });
  }
  if (publishesRoot(build)) await assertFinishedPages(folders.tree);
  const pages = join(folders.tree, build.output);
  const listPages =
    build.kind === "command" ? await createPageLister(pages, { folders, env, signal }) : undefined;
  return { pages, listPages, ...(await placeOutput(pages, options)) };
}

/** Warnings that an error repeats. */
const MAX_SHOWN_WARNINGS = 3;

/** A site that suddenly has few pages is usually a broken build, not an intended change. */
function checkPages(
  { files, links, folder, warnings }: OutputTree,
  livePages = 0,
  { lock, allowFewerPages }: Pick<ReleaseOptions, "lock" | "allowFewerPages">,
): void {
  const pages = files.filter(({ path }) => isPage(path)).length;
  const where = lock.build.kind === "hugo" ? "" : ` in ${lock.build.output}`;
  const hasHome = [...files, ...links].some(({ path }) => path === "index.html");
  const isBare = !hasHome && warnings.some(isMissingHomeLayout);
  if (pages === 0 || isBare) {
    const what = pages === 0 ? "no pages (*.html)" : "no home page";
    throw new CastleError("build/no-pages", {
      message: [
        `the build produced ${what}${where}; nothing was pushed`,
        ...warnings.slice(0, MAX_SHOWN_WARNINGS),
      ].join("\n"),
      hint:
        lock.build.kind === "hugo"
          ? "check that the theme is present (git submodule update --init) and set in the site's configuration"
          : "check build and output in castle.lock",
      details: { files: files.length, folder },
    });
  }
  if (pages * 2 <= livePages && allowFewerPages !== true) {
    throw new CastleError("build/pages-halved", {
      message: `the site would have ${pages} pages, down from ${livePages}; nothing was pushed`,
      hint: "if this is intended: castle publish --allow-fewer-pages",
      details: { pages, livePages },
    });
  }
}

interface BuildInputs extends Pick<ReleaseOptions, "source" | "lock" | "livePages" | "allowFewerPages"> {
  /** An empty folder; the caller removes it. */
  readonly folder: string;
}

/** Builds and packs a commit with the Hugo and the base image that its castle.lock names. */
export async function buildSite(
  host: PublishHost,
  target: Pick<Delivery, "site" | "registry" | "image">,
  { folder, ...inputs }: BuildInputs,
): Promise<PackedRelease> {
  const { cache, environment, provideHugo, signal } = host;
  return buildRelease({
    ...inputs,
    site: target.site.name,
    host: target.site.host,
    base: await resolveSiteBase(host, target, inputs.lock.base),
    work: join(folder, "work"),
    cache,
    environment,
    hugo: async (version) => (`v${version}` === versions.hugo ? provideHugo() : undefined),
    signal,
  });
}

/** The base image that a site's lock names, as an OCI layout on disk. @throws CastleError image/…, build/base */
export async function resolveSiteBase(
  { cache, environment, insecure, nodes, resolvePart, signal }: PublishHost,
  { registry, image }: Pick<Delivery, "registry" | "image">,
  base: string,
): Promise<string> {
  const [name = ""] = base.split("@");
  const options = { environment, insecure, signal };
  const mirrored = async () => openUpstream(parseImageName(name), options);
  // A mirror does not have the images of a private registry.
  const named = async () => {
    const parsed = parseImageName(name);
    return { registry: openRegistry(parsed, options), repository: parsed.repository };
  };
  const isOwn = name === CASTLE_BASE_IMAGE;
  const layout = await findBase({
    base,
    own: await resolvePart("nginx-base").catch(() => undefined),
    architecture: nodes?.architecture ?? "amd64",
    cache,
    places: [async () => ({ registry, repository: image.repository }), ...(isOwn ? [] : [mirrored, named])],
    signal,
  });
  if (nodes !== undefined) await assertArchitecture(layout, nodes.architecture);
  return layout;
}
